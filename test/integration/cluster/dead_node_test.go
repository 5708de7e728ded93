package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The partitions were created on n1, n2 and n4, and cannot move while n3 is down.
func TestRecoveryElectionOfUnmovedPartitionSkipsDeadNode(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First, fleet.WithoutBalancing)
		for i := 2; i <= 4; i++ {
			f.Start(i, fleet.Joining(1), fleet.WithoutBalancing)
			f.Settle()
		}
		f.Stop(3)
		time.Sleep(3 * time.Second) // virtual: the others notice
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Stop(4)
		time.Sleep(3 * time.Second)
		f.With(1, func(ctx context.Context, c *client.Client) error {
			return c.RemoveNode(ctx, wire.RemoveNode{Name: "n4", Dead: true})
		})
		f.Stop(2)
		time.Sleep(3 * time.Second) // the primaries step down
		// A lock file that is not empty makes the next start one after a power loss.
		if err := vfs.ReplaceFile(f.Disks[2], filepath.Join(fleet.DataDir, nodedir.LockName), []byte{1}); err != nil {
			t.Fatal(err)
		}
		f.Start(2, fleet.Joining(1), fleet.WithoutBalancing)
		f.Send(1, "b")
		f.Expect(1, "a", "b")
	})
}

// A dead node cannot bring a log back, so the other replicas alone decide whether a partition is lost.
func TestPartitionIsLostWithoutConfirmationOfDeadNode(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		for i := 3; i >= 1; i-- {
			f.Stop(i)
			breakPartitions(t, f.Disks[i], filepath.Join(fleet.DataDir, store.StreamsDir))
		}
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Await("the failure", func() bool { return f.Running[1].Condition() == "4 fenced" && f.Running[2].Condition() == "4 fenced" })
		f.With(1, func(ctx context.Context, c *client.Client) error {
			if err := c.RemoveNode(ctx, wire.RemoveNode{Name: "n3", Dead: true}); err != nil {
				return err
			}
			_, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 1})
			if !errors.Is(err, wire.ErrCannotReadMessage) {
				return fmt.Errorf("the partition is not reported as lost: %w", err)
			}
			return nil
		})
	})
}
