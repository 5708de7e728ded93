package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

func TestHealthWithoutQuorum(t *testing.T) {
	t.Parallel()
	nodes := whippettest.StartCluster(t, 2).Nodes()
	testwait.For(t, "a warning with exit code 0", func() bool {
		stdout, _, code := run(t, "--connect", nodes[0].ConnectionString(), "cluster", "health")
		return code == 0 && strings.Contains(stdout, "Warning: ") && strings.Contains(stdout, "both node0 and node1 are needed")
	})
	nodes[1].Kill()
	stdout, stderr, code := run(t, "--connect", nodes[0].ConnectionString(), "cluster", "health")
	if code != 1 || !strings.Contains(stdout, "node1") || !strings.Contains(stderr, "not healthy") {
		t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
	}
}
