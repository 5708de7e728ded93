package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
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

// TestUpgradeToEncryption: while a node is of a release that cannot read encrypted messages, they are stored as they are, whatever the
// configuration says. From the moment on in which all nodes can, they are encrypted, also while one is down. So it is with the names of
// consumers.
func TestUpgradeToEncryption(t *testing.T) {
	t.Parallel()
	if _, err := harness.Binary(""); err != nil { // before the load starts
		t.Fatal(err)
	}
	c := three(t, failover, func(o *harness.Options) {
		o.Build = harness.FirstVersion
		o.Set = map[string]string{"encryption.enabled": "true", "encryption.key": `"MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="`}
	})
	stream, tp := topic(t, c, 3)
	checker := harness.NewChecker()
	cl, _ := c.Client(t, 0)
	load := harness.Load{Stream: stream, Topic: tp, Partitions: all(3), Rate: harness.BusyRate()}.Start(checker, cl, cl)
	encrypted := func(node int) bool {
		found := false
		must(t, filepath.WalkDir(c.Node(node).Dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || filepath.Base(filepath.Dir(path)) != "partitions" {
				return err
			}
			return segment.Dump(vfs.OS(), path, func(i segment.DumpItem) error {
				r, ok := i.(*segment.DumpRecord)
				found = found || ok && r.DumpData != nil && r.Key != ""
				return nil
			})
		}))
		return found
	}
	// called is what the nodes know of a consumer that stores its offset as "billing".
	called := func() string {
		must(t, cl.StoreConsumerOffset(patient(t), wire.SingleConsumer(wire.Name("billing")), stream.String(), tp.String(), 0, 0))
		lags, err := cl.Lags(patient(t), stream.String(), tp.String())
		must(t, err)
		return lags[0].Name
	}
	c.Options.Build = "" // from their next start on
	for i, n := range c.Nodes() {
		c.MustPlace(t, stream, tp, 0, 1, 2)
		load.MustFlow(t, harness.Patience, progress)
		if encrypted(2) {
			t.Errorf("the old node has encrypted messages while %d nodes are new", i)
		}
		if name := called(); name != "" {
			t.Errorf("the consumer is called %q while %d nodes are new", name, i)
		}
		must(t, n.Stop(bounded(t, time.Minute)))
		must(t, n.Start())
		must(t, n.WaitReady(t.Context(), harness.Patience))
	}
	for i := range c.Nodes() {
		harness.Eventually(t, harness.Patience, "encrypted messages", func(context.Context) error {
			if !encrypted(i) {
				return fmt.Errorf("node %d has none", i)
			}
			return nil
		})
	}
	if name := called(); name != "billing" {
		t.Errorf("the consumer is called %q when all nodes are new", name)
	}
	load.MustFlow(t, harness.Patience, progress)
	load.MustStop(t)
	checker.MustVerify(t, c, stream, tp)
}
