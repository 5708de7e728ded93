package servercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// connectionTo returns a connection string for root. If its password is unknown, that names the Kafka listeners, which need none.
func (c *UpCmd) connectionTo(nodes ...NodeInfo) string {
	var tcp, kafka []string
	for _, n := range nodes {
		tcp, kafka = append(tcp, n.TCP), append(kafka, n.Kafka)
	}
	if c.customPassword {
		return strings.Join(kafka, ",")
	}
	return fmt.Sprintf("whippet://%s:%s@%s", core.LocalUser, core.LocalPassword, strings.Join(tcp, ","))
}

// offerToCLI records running nodes. If commands will not use the record, it sets cliFlags.
func (c *UpCmd) offerToCLI(inv *core.Invocation, nodes ...NodeInfo) {
	s := connect.LocalServer{Connect: c.connectionTo(nodes...), StartedIn: inv.Input.WorkDir, PID: os.Getpid()}
	s.Data, _ = filepath.Abs(c.Data) // the record is read back below, which covers every failure
	if file := connect.LocalServerFile(inv.Getenv, c.Data); file != "" && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = WriteJSONFile(file, s)
	}
	active, broken := (&core.BaseResolver{Getenv: inv.Getenv}).Load()
	found, _ := inv.Input.ChooseLocalServer()
	if broken != nil || len(active) > 0 || found != s.Connect || inv.Getenv(connect.Variable) != "" || inv.Input.HasOwnLogin() {
		c.cliFlags = " --connect " + localnode.Quote(s.Connect)
	}
}

// forgetLocalServer removes the record of a data directory whose nodes have stopped.
func forgetLocalServer(inv *core.Invocation, data string) {
	_ = os.Remove(connect.LocalServerFile(inv.Getenv, data))
}
