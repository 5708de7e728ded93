package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// TestRollingRestart restarts one node after the other as an operator and the chart do: SIGTERM, start, wait for /readyz, the next one.
// Under load no producer gets an error, and none waits for long.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := harness.New(t, harness.Options{Nodes: 3, HTTP: true, Spread: true, Rebalance: true})
	const producers, partitions, batch = 4, 6, 20
	rate := int64(1000)
	if harness.FullLoad() {
		rate = 20_000
	}
	stream, tp := topic(t, c, partitions)
	var clients []*client.Client
	for i := range producers {
		cl, _ := c.Client(t, i%3)
		harness.Warm(t, cl, stream, tp)
		clients = append(clients, cl)
	}
	checker := harness.NewChecker()
	load := harness.Load{
		Stream: stream, Topic: tp, Partitions: all(partitions), Batch: batch, Rate: float64(rate / batch), Pipelined: true, Window: 20_000,
	}.Start(checker, clients...)
	load.MustFlow(t, harness.Patience, rate/harness.Scale[int64](4, 1))
	for _, n := range c.Nodes() {
		from := checker.Now()
		must(t, n.Stop(bounded(t, time.Minute)))
		down := checker.Now()
		must(t, n.Start())
		harness.Eventually(t, harness.Patience, n.Name+" to be ready", func(ctx context.Context) error {
			_, err := n.Get(ctx, "/readyz")
			return err
		})
		ready := checker.Now()
		load.MustFlow(t, harness.Patience, rate/harness.Scale[int64](4, 1))
		t.Logf("%s: stopped in %v, ready %v later; %s", n.Name, (down - from).Round(time.Millisecond), (ready - down).Round(time.Millisecond),
			checker.Summarise(func(r *harness.Record) bool { return r.End >= from }))
	}
	load.MustStop(t)
	s := checker.Summarise(nil)
	if s.Acknowledged != s.Sends {
		t.Errorf("not every message was acknowledged: %s\n%s", s, checker.Failures(10))
	}
	// others use the machine, too, in the short version
	if limit := harness.Slack(harness.Scale(2*time.Second, 500*time.Millisecond)); s.Max > limit {
		speed.Missed(t, "the slowest send took %v", s.Max)
	}
	checker.MustVerify(t, c, stream, tp)
}
