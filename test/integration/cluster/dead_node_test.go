package server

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
	"github.com/whippetmq/whippet/wire"
)

// The partitions were created on n1, n2 and n4, and cannot move while n3 is down.
func TestRecoveryElectionOfUnmovedPartitionSkipsDeadNode(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first, withoutBalancing)
		for i := 2; i <= 4; i++ {
			f.start(i, joining(1), withoutBalancing)
			f.settle()
		}
		f.stop(3)
		time.Sleep(3 * time.Second) // virtual: the others notice
		f.createTopic(1)
		f.send(1, "a")
		f.stop(4)
		time.Sleep(3 * time.Second)
		f.with(1, func(ctx context.Context, c *client.Client) error {
			return c.RemoveNode(ctx, wire.RemoveNode{Name: "n4", Dead: true})
		})
		f.stop(2)
		time.Sleep(3 * time.Second) // the primaries step down
		// A lock file that is not empty makes the next start one after a power loss.
		if err := vfs.ReplaceFile(f.disks[2], filepath.Join(dataDir, nodedir.LockName), []byte{1}); err != nil {
			t.Fatal(err)
		}
		f.start(2, joining(1), withoutBalancing)
		f.send(1, "b")
		f.expect(1, "a", "b")
	})
}

// A dead node cannot bring a log back, so the other replicas alone decide whether a partition is lost.
func TestPartitionIsLostWithoutConfirmationOfDeadNode(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		for i := 3; i >= 1; i-- {
			f.stop(i)
			breakPartitions(t, f.disks[i], filepath.Join(dataDir, store.StreamsDir))
		}
		f.start(1, first)
		f.start(2, joining(1))
		f.await("the failure", func() bool { return f.running[1].Condition() == "4 fenced" && f.running[2].Condition() == "4 fenced" })
		f.with(1, func(ctx context.Context, c *client.Client) error {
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
