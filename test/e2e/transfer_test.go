package e2e

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// TestOrderlyStop: a node that is stopped with SIGTERM hands its primaries over first, so that no send waits out an
// election.
func TestOrderlyStop(t *testing.T) {
	harness.RequireFullLoad(t, "TestRollingRestart checks the same with a wider speed target")
	t.Parallel()
	c := three(t, failover)
	stream, tp := topic(t, c, 3)
	c.MustPlace(t, stream, tp, 0, 1, 2)
	checker := harness.NewChecker()
	cl, _ := c.Client(t, 2)
	load := harness.Load{Stream: stream, Topic: tp, Partitions: all(3), Pinned: true, Rate: harness.BusyRate()}.Start(checker, cl, cl, cl)
	for _, n := range c.Nodes()[:2] { // the client's session is on the third
		load.MustFlow(t, harness.Patience, progress)
		from := checker.Now()
		must(t, n.Stop(bounded(t, time.Minute)))
		load.MustFlow(t, harness.Patience, progress)
		s := checker.Summarise(func(r *harness.Record) bool { return r.End >= from })
		if s.Acknowledged != s.Sends {
			t.Errorf("while %s stopped: %s\n%s", n.Name, s, checker.Failures(10))
		}
		if s.Max >= harness.Slack(500*time.Millisecond) {
			speed.Missed(t, "while %s stopped, the slowest send took %v", n.Name, s.Max)
		}
		must(t, n.Start())
		must(t, n.WaitReady(t.Context(), harness.Patience))
	}
	load.MustStop(t)
	checker.MustVerify(t, c, stream, tp)
}

// TestWholeClusterStops: all nodes are stopped at once. Each exits with 0 in time, and all come back with everything.
func TestWholeClusterStops(t *testing.T) {
	t.Parallel()
	c := three(t, failover)
	stream, tp := topic(t, c, 3)
	c.MustPlace(t, stream, tp, 0, 1, 2)
	checker := harness.NewChecker()
	cl, _ := c.Client(t, 0)
	load := harness.Load{Stream: stream, Topic: tp, Partitions: all(3), Rate: harness.BusyRate()}.Start(checker, cl)
	load.MustFlow(t, harness.Patience, progress)
	must(t, c.StopAll(bounded(t, time.Minute)))
	for _, n := range c.Nodes() {
		must(t, n.Start())
	}
	must(t, c.WaitReady(t.Context(), harness.Patience))
	load.MustFlow(t, harness.Patience, progress)
	load.MustStop(t)
	checker.MustVerify(t, c, stream, tp)
}
