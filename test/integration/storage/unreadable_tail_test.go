package storage

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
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

// startWithBadPage restarts a standalone node, which cannot read a page in the middle of its first partition until heal is called.
func startWithBadPage(f *fleet.Fleet) (log *fleet.LogText, sent int, heal func()) {
	f.Start(1)
	f.CreateTopic(1)
	for sent = 0; sent < 20; sent++ {
		sendToFirstPartition(f, 1, "s", strings.Repeat("x", 1000))
	}
	f.Stop(1)
	file := f.Glob(1, fleet.SegmentPattern)[0]
	var healed atomic.Bool
	f.Fault = func(op vfs.Op) error {
		if !healed.Load() && op.Kind == vfs.OpRead && op.Name == file && op.Off < 2*record.PageSize && op.Off+int64(op.Len) > record.PageSize {
			return syscall.EIO
		}
		return nil
	}
	log = new(fleet.LogText)
	f.Log = slog.NewTextHandler(log, nil)
	f.Start(1)
	f.Await("the failed start", func() bool { return strings.Contains(log.String(), "partition could not be started") })
	time.Sleep(time.Minute) // virtual
	if !f.Running[1].Broker.Alive() {
		f.T.Error("the node asks for a restart, which would find the same error")
	}
	return log, sent, func() { healed.Store(true) }
}

func TestTransientReadErrorAtStartHeals(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, sent, heal := startWithBadPage(f)
		heal()
		healed := time.Now()
		f.Await("the start", func() bool { return f.Running[1].Condition() == wire.NodeReady })
		offset := sendToFirstPartition(f, 1, "s", "next")
		took := time.Since(healed)
		if offset != uint64(sent) || took > resumeLimit {
			t.Errorf("offset %d after %v", offset, took)
		}
	})
}

// The test follows the advice of the error.
func TestLastingReadErrorAtStartIsRecovered(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log, sent, _ := startWithBadPage(f)
		if !strings.Contains(log.String(), "whippet partition recover") {
			t.Errorf("the log names no remedy: %s", log)
		}
		f.With(1, func(ctx context.Context, c *client.Client) error {
			return fleet.ErrorOf(c.RecoverPartition(ctx, "s", "t", 0, client.RecoverOptions{Force: true}))
		})
		f.Await("the start", func() bool { return f.Running[1].Condition() == wire.NodeReady })
		next := sendToFirstPartition(f, 1, "s", "next")
		var got []uint64
		f.With(1, func(ctx context.Context, c *client.Client) error {
			for from := uint64(0); from <= next; from = got[len(got)-1] + 1 {
				polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromOffset(from), Count: 100})
				if err != nil {
					return err
				}
				for m := range polled.Messages() {
					got = append(got, m.Offset)
				}
			}
			return nil
		})
		const onBadPage = 5 // at most
		if next < uint64(sent) || len(got) <= sent-onBadPage || !slices.Contains(got, uint64(sent-1)) {
			t.Errorf("the partition continues at %d, and has the offsets %v", next, got)
		}
	})
}
