package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

func TestConsumeInGroupRefusesAStartPastTheEnd(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	mustRun(t, node.ConnectionString(), "topic create orders -p 1", "message send kafka orders a b")
	out := newLockedBuffer()
	code := Run(t.Context(), Process{
		Args:  []string{"--brokers", node.KafkaAddr(), "topic", "consume", "orders", "-g", "app", "-o", "3", "-n", "1"},
		Stdin: strings.NewReader(""), Stdout: out, Stderr: out, Getenv: func(string) string { return "" },
	})
	if code != exitError || !strings.Contains(out.String(), "past the end offset 2") {
		t.Errorf("exit code %d, and the output %q", code, out)
	}
	if got := mustRun(t, node.ConnectionString(), "topic consume orders -g app -o 1 -n 1 --values-only"); !strings.HasSuffix(got, "\nb\n") {
		t.Errorf("from offset 1: %q", got)
	}
}
