package e2e

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// TestRollingUpgrade runs two releases in one cluster, under load: one node after another is upgraded, and goes back while one is still
// old. What is new counts when all nodes have it, and from then on, also while one is down.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	if _, err := harness.Binary(harness.NextVersion); err != nil {
		t.Fatal(err)
	}
	c := three(t, failover)
	stream, tp := topic(t, c, 3)
	c.MustPlace(t, stream, tp, 0, 1, 2)
	must(t, c.Node(0).Call(patient(t), &wire.CreateStream{Name: "empty"}, nil))
	purge := func(node int) error {
		return c.Node(node).Call(patient(t), &wire.PurgeStream{Stream: wire.Name("empty")}, nil)
	}
	checker := harness.NewChecker()
	cl, _ := c.Client(t, 0)
	load := harness.Load{Stream: stream, Topic: tp, Partitions: all(3), Rate: harness.BusyRate()}.Start(checker, cl, cl)
	change := func(node int, build harness.Build) {
		t.Helper()
		load.MustFlow(t, harness.Patience, progress)
		n := c.Node(node)
		must(t, n.Stop(bounded(t, time.Minute)))
		load.MustFlow(t, harness.Patience, progress)
		n.Build = build
		must(t, n.Start())
		must(t, n.WaitReady(t.Context(), harness.Patience))
		settle(t, c, stream, tp, 3)
	}
	for _, step := range []struct {
		node  int
		build harness.Build
	}{{0, harness.NextVersion}, {1, harness.NextVersion}, {1, ""}, {1, harness.NextVersion}} {
		change(step.node, step.build)
		must(t, c.TransferMetadata(patient(t), 0)) // of the new release, which must not use what is new
		if err := purge(0); !errors.Is(err, wire.ErrFeatureUnavailable) {
			t.Errorf("after node %d runs %q: a new operation ended with %v while node 2 is old", step.node, step.build, err)
		}
	}
	change(2, harness.NextVersion)
	harness.Eventually(t, harness.Patience, "the new operation", func(context.Context) error { return purge(0) })
	must(t, c.Node(1).Kill())
	harness.Eventually(t, harness.Patience, "the new operation with a node down", func(context.Context) error { return purge(0) })

	load.MustFlow(t, harness.Patience, progress)
	load.MustStop(t)

	// Too late to go back: the node says so. It is still good for a quorum.
	n := c.Node(1)
	from := n.LogEnd()
	n.Build = ""
	must(t, n.Start())
	_, err := n.WaitLog(t.Context(), harness.Patience, from, "unknown entry from a newer release")
	must(t, err)
	must(t, c.Node(2).Kill())
	harness.Eventually(t, harness.Patience, "a change with the old node's vote", func(context.Context) error { return purge(0) })
	harness.Eventually(t, harness.Patience, "a change that does not wait until the old node applies it", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		return c.Node(0).Call(ctx, &wire.PurgeStream{Stream: wire.Name("empty")}, nil)
	})
	must(t, c.Node(2).Start())
	must(t, n.Kill())
	n.Build = harness.NextVersion
	must(t, n.Start())
	must(t, c.WaitReady(t.Context(), harness.Patience))
	checker.MustVerify(t, c, stream, tp)
}
