package server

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
)

// The read error ends, but the only other disk is lost before the replicas have resynchronized.
func TestUnreadableTailOutlivesItsCopy(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		const segmentHeader = 128
		f.start(1, first)
		f.start(2, joining(1))
		f.settle()
		f.createTopic(1)
		f.send(1, "a")
		stopAbruptly(f, 1)

		var givenUp atomic.Int32
		f.fault = func(op vfs.Op) error {
			switch {
			case !strings.HasPrefix(op.Name, filepath.Join(dataDir, store.StreamsDir)):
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
		f.start(1, first)
		f.fault = nil
		f.await("n1 to give up its logs", func() bool { return givenUp.Load() >= joinPartitions })
		f.stop(1)
		f.wipe(2)
		f.start(1, first)
		f.start(2, joining(1))

		for p := range uint32(joinPartitions) {
			f.with(1, func(ctx context.Context, c *client.Client) error {
				return errorOf(c.RecoverPartition(ctx, "s", "t", p, client.RecoverOptions{Force: true}))
			})
		}
		f.settle()
		f.expect(2, "a")
	})
}

// A replica sets its log aside for a copy with unnoticed corruption, and so has the only intact bytes of one batch.
func TestRepairFromAQuarantinedLog(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		var unreadable, noDownloads atomic.Bool
		a.fault = func(op vfs.Op) error {
			if unreadable.Load() && op.Kind == vfs.OpRead && op.Off > 0 && strings.Contains(op.Name, snapshot.QuarantineName) ||
				noDownloads.Load() && op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/incoming-") {
				return syscall.EIO
			}
			return nil
		}
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(3)
		a.stop(2)
		a.stop(3)
		a.flipBits(2, a.glob(2, segmentPattern)[1], 5000, 1)
		a.must(snapshot.Dir{FS: a.disks[3], Path: filepath.Dir(filepath.Dir(a.glob(3, segmentPattern)[0]))}.Quarantine())
		unreadable.Store(true)
		start(2)
		start(3)
		a.await("n2 to find that no copy is readable", func() bool {
			damage := a.running[2].Host.Damage()
			return len(damage) == 1 && damage[0].NoCopy
		})
		noDownloads.Store(true) // n3 could otherwise complete its own copy first, and serve that
		unreadable.Store(false)
		if repaired, damaged := scrubNow(a.fleet, a.connect(1)); damaged != 0 {
			a.t.Fatalf("%d ranges were repaired, and %d segments are still corrupt", repaired, damaged)
		}
		noDownloads.Store(false)
		a.awaitReady()
		a.write(1)
		a.expectOffsets(2, 0, 0, 1, 2, 3)
		a.expectOffsets(3, 0, 0, 1, 2, 3)
	})
}
