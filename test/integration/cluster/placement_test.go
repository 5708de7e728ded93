package server

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func setFactor(f *fleet, i int, factor string, want error) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		err := c.UpdateTopic(ctx, "s", "t", "t", wire.Options{{Key: metadata.OptReplicationFactor, Value: wire.StringValue(factor)}})
		if !errors.Is(err, want) {
			return fmt.Errorf("factor %s: got %w, want %w", factor, err, want)
		}
		return nil
	})
}

func TestReplicationFactorAndBalancing(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		settings := func(c *Config) { c.Cluster.ReplicationFactor = "2" }
		f.start(1, first, settings)
		f.start(2, joining(1), settings)
		f.settle()
		f.createTopic(1)
		f.send(1, "a")
		f.awaitReplicas(4, 4)
		setFactor(f, 1, "3", wire.ErrInvalidReplicationFactor)

		f.start(3, joining(1), settings)
		f.start(4, joining(1), settings)
		f.awaitReplicas(2, 2, 2, 2)
		f.send(4, "b")
		setFactor(f, 3, "1", nil)
		f.awaitReplicas(1, 1, 1, 1)
		f.send(3, "c")
		setFactor(f, 2, "4", nil)
		f.awaitReplicas(4, 4, 4, 4)
		for i := range f.running {
			f.expect(i, "a", "b", "c")
		}
	})
}

func TestAutoBalanceCanBeSwitchedOff(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		settings := func(c *Config) { c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = "1", false }
		f.start(1, first, settings)
		f.settle()
		f.createTopic(1)
		f.start(2, joining(1), settings)
		f.await("the second node", func() bool { return len(f.running[1].Catalog().NodeTable().Active()) == 2 })
		time.Sleep(10 * time.Second) // virtual: a hundred turns of the controller
		f.awaitReplicas(0, 4)
	})
}
