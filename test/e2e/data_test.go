package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

// TestDirectoryOfAnotherCluster: a node does not start on the data of another cluster, and says so.
func TestDirectoryOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := three(t, failover)
	n := c.Node(2)
	must(t, n.Stop(bounded(t, time.Minute)))
	n.Set = map[string]string{"cluster.name": `"somebody-else"`}
	text, err := n.Refusal(t.Context(), harness.Patience)
	if err != nil || !strings.Contains(text, "cluster") {
		t.Errorf("%v: %s", err, text)
	}
	n.Set = nil
	must(t, n.Start())
	must(t, n.WaitReady(t.Context(), harness.Patience))
}

// TestAllNodesAreKilled: every node is killed at once under load, and all come back.
func TestAllNodesAreKilled(t *testing.T) {
	t.Parallel()
	c := three(t, failover)
	stream, tp := topic(t, c, 3)
	c.MustPlace(t, stream, tp, 0, 1, 2)
	checker := harness.NewChecker()
	cl, _ := c.Client(t, 0)
	load := harness.Load{Stream: stream, Topic: tp, Partitions: all(3), Rate: harness.BusyRate()}.Start(checker, cl, cl, cl)
	for range harness.Scale(1, 10) {
		load.MustFlow(t, harness.Patience, progress)
		for _, n := range c.Nodes() {
			must(t, n.Kill())
		}
		for _, n := range c.Nodes() {
			must(t, n.Start())
		}
		must(t, c.WaitReady(t.Context(), 2*harness.Patience))
	}
	load.MustFlow(t, harness.Patience, progress)
	load.MustStop(t)
	settle(t, c, stream, tp, 3)
	checker.MustVerify(t, c, stream, tp)
}
