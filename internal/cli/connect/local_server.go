package cli

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/whippetmq/whippet/internal/cli/contexts"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// "whippet up" records how to reach its nodes in a file beside the contexts. A command uses that only if nothing else names a server or
// a user, and only while those nodes run.

const localServersDir = "up"

// localServer is the record of one data directory.
type localServer struct {
	Data      string `json:"data"`
	StartedIn string `json:"started_in"`
	Connect   string `json:"connect"`
	PID       int    `json:"pid"` // of "whippet up"
}

// running looks for the nodes, which outlive a killed "whippet up". Only on Linux can they be found.
func (s *localServer) running() bool {
	if runtime.GOOS == "linux" {
		return errors.As(localnode.Running(s.Data), new(*localnode.RunningError))
	}
	p, err := os.FindProcess(s.PID)
	return err == nil && p.Signal(syscall.Signal(0)) == nil
}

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
	s := localServer{Connect: c.connectionTo(nodes...), PID: os.Getpid()}
	s.Data, _ = filepath.Abs(c.Data) // the record is read back below, which covers every failure
	s.StartedIn, _ = os.Getwd()
	if file := inv.localServerFile(c.Data); file != "" && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = writeJSONFile(file, s)
	}
	active, broken := (&baseResolver{getenv: inv.Getenv}).load()
	found, _ := inv.findLocalServer()
	if broken != nil || len(active) > 0 || found != s.Connect || inv.Getenv(connectVariable) != "" || inv.hasOwnLogin() {
		c.cliFlags = " --connect " + localnode.Quote(s.Connect)
	}
}

// forgetLocalServer removes the record of a data directory whose nodes have stopped.
func (inv *invocation) forgetLocalServer(data string) { _ = os.Remove(inv.localServerFile(data)) }

// localServerFile returns "" without a home directory.
func (inv *invocation) localServerFile(data string) string {
	home, err := contexts.Dir(inv.Getenv)
	if err != nil {
		return ""
	}
	data, _ = filepath.Abs(data) // it only has to give the same name each time
	return filepath.Join(home, localServersDir, fmt.Sprintf("%.8x.json", sha256.Sum256([]byte(data))))
}

// findLocalServer returns the connection string of the only running "whippet up", or of the one from the current directory, or "".
func (inv *invocation) findLocalServer() (string, error) {
	home, err := contexts.Dir(inv.Getenv)
	if err != nil {
		return "", nil
	}
	files, _ := os.ReadDir(filepath.Join(home, localServersDir)) // there may be none
	here, _ := os.Getwd()
	var all, near, dirs []string
	for _, file := range files {
		var s localServer
		text, err := os.ReadFile(filepath.Join(home, localServersDir, file.Name()))
		if err != nil || json.Unmarshal(text, &s) != nil || !s.running() {
			continue
		}
		if all, dirs = append(all, s.Connect), append(dirs, s.Data); s.StartedIn == here {
			near = append(near, s.Connect)
		}
	}
	switch {
	case len(all) == 0:
		return "", nil
	case len(all) == 1:
		return all[0], nil
	case len(near) == 1:
		return near[0], nil
	}
	return "", fmt.Errorf("\"whippet up\" is running for %s: choose one with --brokers or --connect", strings.Join(dirs, " and "))
}

// hasOwnLogin reports whether a command without options logs in at the default address, or must behave as Iggy's CLI does.
func (inv *invocation) hasOwnLogin() bool {
	return inv.Name == referenceName || inv.Getenv("IGGY_USERNAME") != "" || inv.cachedSession(inv.globals.TCPServerAddress) != ""
}

// defaultToLocalServer sets the connection string if nothing names a server or a user.
func (inv *invocation) defaultToLocalServer() error {
	if inv.defaultToContainerNode() {
		return nil
	}
	names := slices.Concat(whereOptions, whoOptions, []string{"connect", "command-config"})
	if inv.given.first(names) != "" || inv.resolved.first(names) != "" {
		return nil
	}
	connect, err := inv.findLocalServer()
	if connect == "" && err == nil || inv.hasOwnLogin() {
		return nil
	}
	inv.globals.Connect = connect
	return err
}
