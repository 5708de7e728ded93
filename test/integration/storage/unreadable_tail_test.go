package storage

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// The read error ends, but the only other disk is lost before the replicas have resynchronized.
func TestUnreadableTailOutlivesItsCopy(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		const segmentHeader = 128
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		stopAbruptly(f, 1)

		var givenUp atomic.Int32
		f.Fault = func(op vfs.Op) error {
			switch {
			case !strings.HasPrefix(op.Name, filepath.Join(fleet.DataDir, store.StreamsDir)):
			case op.Kind == vfs.OpRename && filepath.Base(op.Name) == "0":
				givenUp.Add(1)
			case filepath.Ext(op.Name) != ".log":
			case op.Kind == vfs.OpTruncate:
				givenUp.Add(1)
			case (op.Kind == vfs.OpRead || op.Kind == vfs.OpWrite) && op.Off+int64(op.Len) > segmentHeader:
				return syscall.EIO
			}
			return nil
		}
		f.Start(1, fleet.First)
		f.Fault = nil
		f.Await("n1 to give up its logs", func() bool { return givenUp.Load() >= fleet.JoinPartitions })
		f.Stop(1)
		f.Wipe(2)
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))

		for p := range uint32(fleet.JoinPartitions) {
			f.With(1, func(ctx context.Context, c *client.Client) error {
				return fleet.ErrorOf(c.RecoverPartition(ctx, "s", "t", p, client.RecoverOptions{Force: true}))
			})
		}
		f.Settle()
		f.Expect(2, "a")
	})
}

// A replica sets its log aside for a copy with unnoticed corruption, and so has the only intact bytes of one batch.
func TestRepairFromAQuarantinedLog(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		var unreadable, noDownloads atomic.Bool
		a.Fault = func(op vfs.Op) error {
			if unreadable.Load() && op.Kind == vfs.OpRead && op.Off > 0 && strings.Contains(op.Name, snapshot.QuarantineName) ||
				noDownloads.Load() && op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/incoming-") {
				return syscall.EIO
			}
			return nil
		}
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(3)
		a.Stop(2)
		a.Stop(3)
		a.FlipBits(2, a.Glob(2, fleet.SegmentPattern)[1], 5000, 1)
		a.must(snapshot.Dir{FS: a.Disks[3], Path: filepath.Dir(filepath.Dir(a.Glob(3, fleet.SegmentPattern)[0]))}.Quarantine())
		unreadable.Store(true)
		start(2)
		start(3)
		a.Await("n2 to find that no copy is readable", func() bool {
			damage := a.Running[2].Host.Damage()
			return len(damage) == 1 && damage[0].NoCopy
		})
		noDownloads.Store(true) // n3 could otherwise complete its own copy first, and serve that
		unreadable.Store(false)
		if repaired, damaged := scrubNow(a.Fleet, a.Connect(1)); damaged != 0 {
			a.T.Fatalf("%d ranges were repaired, and %d segments are still corrupt", repaired, damaged)
		}
		noDownloads.Store(false)
		a.AwaitReady()
		a.write(1)
		a.expectOffsets(2, 0, 0, 1, 2, 3)
		a.expectOffsets(3, 0, 0, 1, 2, 3)
	})
}
