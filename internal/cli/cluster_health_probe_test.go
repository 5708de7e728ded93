package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

func TestHealthWithoutQuorum(t *testing.T) {
	t.Parallel()
	nodes := whippettest.StartCluster(t, 2).Nodes()
	nodes[1].Kill()
	stdout, stderr, code := run(t, "--connect", nodes[0].ConnectionString(), "cluster", "health")
	if code != 1 || !strings.Contains(stdout, "node1") || !strings.Contains(stderr, "not healthy") {
		t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
	}
}
