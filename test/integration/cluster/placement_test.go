package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func setFactor(f *fleet.Fleet, i int, factor string, want error) {
	f.T.Helper()
	f.With(i, func(ctx context.Context, c *client.Client) error {
		err := c.UpdateTopic(ctx, "s", "t", "t", wire.Options{{Key: metadata.OptReplicationFactor, Value: wire.StringValue(factor)}})
		if !errors.Is(err, want) {
			return fmt.Errorf("factor %s: got %w, want %w", factor, err, want)
		}
		return nil
	})
}

func TestReplicationFactorAndBalancing(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		settings := func(c *server.Config) { c.Cluster.ReplicationFactor = "2" }
		f.Start(1, fleet.First, settings)
		f.Start(2, fleet.Joining(1), settings)
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		f.AwaitReplicas(4, 4)
		setFactor(f, 1, "3", wire.ErrInvalidReplicationFactor)

		f.Start(3, fleet.Joining(1), settings)
		f.Start(4, fleet.Joining(1), settings)
		f.AwaitReplicas(2, 2, 2, 2)
		f.Send(4, "b")
		setFactor(f, 3, "1", nil)
		f.AwaitReplicas(1, 1, 1, 1)
		f.Send(3, "c")
		setFactor(f, 2, "4", nil)
		f.AwaitReplicas(4, 4, 4, 4)
		for i := range f.Running {
			f.Expect(i, "a", "b", "c")
		}
	})
}

func TestAutoBalanceCanBeSwitchedOff(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		settings := func(c *server.Config) { c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = "1", false }
		f.Start(1, fleet.First, settings)
		f.Settle()
		f.CreateTopic(1)
		f.Start(2, fleet.Joining(1), settings)
		f.Await("the second node", func() bool { return len(f.Running[1].Catalog().NodeTable().Active()) == 2 })
		time.Sleep(10 * time.Second) // virtual: a hundred turns of the controller
		f.AwaitReplicas(0, 4)
	})
}
