package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The destination of a sole replica fails just after its promotion, so the group has two voters while the catalog lists one.
func TestDeadDestinationOfMoveNamesItsWayOut(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.DefaultFactor("1"), fleet.WithoutBalancing)
		}
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		var moved metadata.Partition
		for _, p := range partitions { // n2 must have no other replica
			if p.Holds(0) {
				moved = p
			} else if p.Holds(1) {
				f.With(1, func(ctx context.Context, c *client.Client) error {
					return c.MoveReplica(ctx, "s", "t", p.ID, "n2", "n3")
				})
			}
		}
		f.AwaitReady()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			err := c.MoveReplica(ctx, "s", "t", moved.ID, "n1", "n2")
			for err == nil && f.Running[1].VoterCount(moved) == 1 {
				time.Sleep(time.Millisecond) // virtual
				err = ctx.Err()
			}
			f.Net.Cut(fleet.HostOf(1), fleet.HostOf(2), true)
			return err
		})
		f.Wipe(2)
		f.Net.Cut(fleet.HostOf(1), fleet.HostOf(2), false)
		time.Sleep(5 * time.Second) // virtual: the others notice

		const remedy = "start a node named n2 with an empty data directory"
		f.With(1, func(ctx context.Context, c *client.Client) error {
			if err := c.RemoveNode(ctx, wire.RemoveNode{Name: "n2", Dead: true}); !errors.Is(err, client.ErrRefused) ||
				!strings.Contains(err.Error(), remedy) {
				return fmt.Errorf("the removal is not refused with a way out: %w", err)
			}
			if err := f.Running[1].Drain(ctx, "n2", true); err != nil { // as if it had been accepted before the primary stepped down
				return err
			}
			p, err := c.Placement(ctx)
			if err == nil && !strings.Contains(p.Nodes[1].Obstacle, "has no quorum") {
				err = fmt.Errorf("obstacle %q", p.Nodes[1].Obstacle)
			}
			return err
		})
		f.Start(2, fleet.Founder(2, 3), fleet.DefaultFactor("1"), fleet.WithoutBalancing)
		f.AwaitRemoved(2)
		f.Expect(1, "a")
	})
}
