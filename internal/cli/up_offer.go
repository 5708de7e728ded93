package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// connectionTo returns a connection string for root. If its password is unknown, that names the Kafka listeners, which need none.
func (c *upCmd) connectionTo(nodes ...nodeInfo) string {
	var tcp, kafka []string
	for _, n := range nodes {
		tcp, kafka = append(tcp, n.TCP), append(kafka, n.Kafka)
	}
	if c.customPassword {
		return strings.Join(kafka, ",")
	}
	return fmt.Sprintf("whippet://%s:%s@%s", upUser, upPassword, strings.Join(tcp, ","))
}

// offerToCLI records running nodes. If commands will not use the record, it sets cliFlags.
func (c *upCmd) offerToCLI(inv *invocation, nodes ...nodeInfo) {
	s := connect.LocalServer{Connect: c.connectionTo(nodes...), StartedIn: inv.input.WorkDir, PID: os.Getpid()}
	s.Data, _ = filepath.Abs(c.Data) // the record is read back below, which covers every failure
	if file := connect.LocalServerFile(inv.Getenv, c.Data); file != "" && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = writeJSONFile(file, s)
	}
	active, broken := (&baseResolver{getenv: inv.Getenv}).load()
	found, _ := inv.input.ChooseLocalServer()
	if broken != nil || len(active) > 0 || found != s.Connect || inv.Getenv(connect.Variable) != "" || inv.input.HasOwnLogin() {
		c.cliFlags = " --connect " + localnode.Quote(s.Connect)
	}
}

// forgetLocalServer removes the record of a data directory whose nodes have stopped.
func (inv *invocation) forgetLocalServer(data string) {
	_ = os.Remove(connect.LocalServerFile(inv.Getenv, data))
}
