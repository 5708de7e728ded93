package cli

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

// searchPath returns a PATH that starts with the directory of the whippet binary. That has no race detector, which would make each of the
// scripts' starts ten times as slow. What commands do concurrently is tested in process, in inprocess_test.go.
func searchPath(t *testing.T) string {
	t.Helper()
	program, err := testbin.Variant{Name: "stable-leaders", Set: "internal/cli.upHeartbeatTimeout=5s"}.Build("cmd/whippet")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Symlink(program, filepath.Join(dir, "whippet")); err != nil {
		t.Fatal(err)
	}
	return dir + string(filepath.ListSeparator) + os.Getenv("PATH")
}

// TestScripts runs testdata/script: one file per group of commands, each against a node of its own.
func TestScripts(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	path := searchPath(t)
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script",
		Setup: func(env *testscript.Env) error {
			tb, ok := env.T().(testing.TB)
			if !ok {
				t.Fatal("testscript hands over no testing.TB")
			}
			connect := whippettest.Start(tb).ConnectionString()
			u, err := url.Parse(connect)
			if err != nil {
				return err
			}
			env.Values[contextKey{}] = tb.Context()
			env.Setenv("PATH", path)
			env.Setenv("WHIPPET_CONNECT", connect)
			env.Setenv("ADDRESS", u.Host)
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("VERSION", client.Version)
			env.Setenv("TZ", "UTC")
			env.Setenv("WHIPPET_KEYRING", "off") // that of whoever runs the tests
			readme, err := filepath.Abs("../../README.md")
			env.Setenv("README", readme)
			return err
		},
		// [slow] marks rows of the benchmarks that start many more servers, and run only in the long version.
		Condition: func(name string) (bool, error) {
			if name != "slow" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return os.Getenv("WHIPPET_SLOW") == "1", nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"whippet":    runInProcess,
			"wait-for":   waitFor,
			"nodes":      nodesOf,
			"eventually": eventually,
		},
	})
}

// runInProcess is "exec whippet" at a fraction of the cost, for a command that needs no relative path, standard input, time zone or signal.
func runInProcess(ts *testscript.TestScript, neg bool, args []string) {
	code := Run(ts.Value(contextKey{}).(context.Context), Process{
		Name: "whippet", Args: args, Stdin: strings.NewReader(""), Stdout: ts.Stdout(), Stderr: ts.Stderr(), Getenv: ts.Getenv,
		Version: client.Version,
	})
	if (code != exitOK) != neg {
		ts.Fatalf("unexpected exit code %d", code)
	}
}

type contextKey struct{}

// waitFor waits until a file exists: wait-for FILE. With a second argument, until it contains that text.
func waitFor(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 2 {
		ts.Fatalf("usage: wait-for file [text]")
	}
	if !testwait.Slow.Holds(testwait.Timeout, func() bool {
		b, err := os.ReadFile(ts.MkAbs(args[0]))
		return err == nil && (len(args) == 1 || strings.Contains(string(b), args[1]))
	}) {
		ts.Fatalf("%s did not appear, or does not contain what it should", args[0])
	}
}
