package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

// With this interval, the default limit is used up after 11 dials.
const quickRetries = "?reconnection_interval=1ms"

// runThroughOutage runs a command, and stops the node once it has printed a text. The node starts again after 30 failed dials.
func runThroughOutage(t *testing.T, node *whippettest.Server, line, printed string) (out *lockedBuffer, code <-chan int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	trace, ended := filepath.Join(t.TempDir(), "trace"), make(chan int, 1)
	args := append([]string{"--connect", node.ConnectionString() + quickRetries, "--debug", trace}, strings.Fields(line)...)
	out = newLockedBuffer()
	go func() {
		ended <- Run(ctx, Process{Args: args, Stdin: strings.NewReader(""), Stdout: out, Stderr: out, Getenv: func(string) string { return "" }})
	}()
	out.waitUntil(ctx, t, printed)
	node.Stop()
	testwait.For(t, "the retries", func() bool {
		text, _ := os.ReadFile(trace)
		return strings.Count(string(text), "connection refused") >= 30 || len(ended) > 0
	})
	node.Restart()
	return out, ended
}

func TestCommandsOutlastAnOutage(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"topic consume jobs -n 2 --values-only", "queue work jobs workers -n 2 -- cat"} {
		node := whippettest.Start(t)
		mustRun(t, node.ConnectionString(), "topic create jobs", "queue create jobs workers", "message send kafka jobs before")
		out, code := runThroughOutage(t, node, line, "before")
		mustRun(t, node.ConnectionString(), "message send kafka jobs after")
		if got := <-code; got != exitOK {
			t.Errorf("%s: exit code %d\n%s", line, got, out)
		}
	}
}

func TestFirstConnectionIsLimited(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	node.Stop()
	if code, out := runLine(t.Context(), node.ConnectionString()+quickRetries, "me"); code != exitError ||
		!strings.Contains(out, "Is a server running at that address? Start one") {
		t.Errorf("exit code %d\n%s", code, out)
	}
	out, code := runThroughOutage(t, node, "cluster wait", "")
	if got := <-code; got != exitOK {
		t.Errorf("cluster wait: exit code %d\n%s", got, out)
	}
}
