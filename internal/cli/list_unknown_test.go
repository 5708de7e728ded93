package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestLostPartitionIsListedAsUnknown(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	mustRun(t, connect, "stream create s", "topic create s broken 1", "topic create s intact 1", "message send s broken a",
		"message send s intact a b", "consumer-group create s intact workers")
	node.Stop()
	dirs, err := filepath.Glob(filepath.Join(node.Dir(), "streams/*/topics/0*/partitions/*"))
	if err != nil || len(dirs) != 1 {
		t.Fatal(dirs, err)
	}
	if err := errors.Join(os.RemoveAll(dirs[0]), os.WriteFile(dirs[0], nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	node.Restart()
	for line, want := range map[string]string{
		"topic list s --list-mode list": "0|broken|unknown\n1|intact|2\n",
		"topic list 0 --list-mode list": "0|broken|unknown\n1|intact|2\n",
		"stream list --list-mode list":  "0|s|unknown\n",
		"topic get s broken":            "may be corrupt or lost",
		"consumer lag":                  "workers",
		"stats":                         "whippet cluster status",
		"backup create " + t.TempDir():  "topic broken of stream s",
	} {
		if code, out := runLine(t.Context(), connect, line); code == exitOK || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d\n%s", line, code, out)
		}
	}
	mustRun(t, connect, "cluster status", "topic get s intact", "message poll s intact 0 --first",
		"topic delete s broken", "topic list s", "stats")
}
