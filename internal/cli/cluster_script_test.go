package cli

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"regexp"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/whippetmq/whippet/internal/cli/servercmd"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

// nodesOf reads a ready file: nodes FILE. It sets, for each node i CONNECTi, PORTi, PIDi, REGISTRYi and RESTARTi.
func nodesOf(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: nodes file")
	}
	b, err := os.ReadFile(ts.MkAbs(args[0]))
	ts.Check(err)
	var doc servercmd.ReadyDocument
	ts.Check(json.Unmarshal(b, &doc))
	for i, n := range doc.Nodes {
		_, port, err := net.SplitHostPort(n.TCP)
		ts.Check(err)
		ts.Setenv(fmt.Sprintf("PORT%d", i), port)
		ts.Setenv(fmt.Sprintf("REGISTRY%d", i), "http://"+n.SchemaRegistry)
		ts.Setenv(fmt.Sprintf("PID%d", i), fmt.Sprint(n.PID))
		ts.Setenv(fmt.Sprintf("RESTART%d", i), n.Restart)
		ts.Setenv(fmt.Sprintf("CONNECT%d", i), "iggy://iggy:iggy@"+n.TCP)
	}
}

// eventually repeats a command until its output matches: eventually REGEX program [args...].
func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: eventually regex program [args...]")
	}
	want, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	poller := testwait.Poller{MinPause: 50 * time.Millisecond, MaxPause: 100 * time.Millisecond}
	if !poller.Holds(testwait.Timeout, func() bool {
		err = ts.Exec(args[1], args[2:]...)
		return err == nil && want.MatchString(ts.ReadFile("stdout"))
	}) {
		ts.Fatalf("%v: no %q in its output (%v):\n%s%s", args[1:], args[0], err, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
	}
}
