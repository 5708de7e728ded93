package replica

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// startOnManualClock starts a sole replica on a disk that consults fault, and lets it elect itself. pass advances its time.
func startOnManualClock(t *testing.T, gc GroupConfig, fault func(vfs.Op) error) (g *Group, pass func(time.Duration)) {
	t.Helper()
	now := clock.NewManual(1)
	cfg := testConfig(vfs.NewFaulty(vfs.NewMem(1), fault))
	cfg.Clock, cfg.Tick, cfg.Manual = now, stageTick, true
	h := openHost(t, cfg)
	g, err := h.StartGroup(t.Context(), gc)
	if err != nil {
		t.Fatal(err)
	}
	pass = func(d time.Duration) {
		for range d / stageTick {
			now.Advance(stageTick)
			turns(h)
		}
	}
	pass(time.Second)
	return g, pass
}

// Segments go only when a checkpoint covers them, and on a full disk there may be no further entry that makes one due.
func TestFailedCheckpointIsRepeated(t *testing.T) { inVirtualTime(t, testFailedCheckpointIsRepeated) }

func testFailedCheckpointIsRepeated(t *testing.T) {
	for _, persisted := range []bool{false, true} {
		full := false
		gc := groupConfig(5, &listMachine{t: t})
		gc.Persisted = persisted
		g, pass := startOnManualClock(t, gc, func(op vfs.Op) error {
			if full && op.Kind == vfs.OpRename {
				return syscall.ENOSPC
			}
			return nil
		})
		submit(t, g, 1)
		pass(stageTick)
		g.keep(true)
		for _, full = range []bool{true, false} {
			pass(20 * time.Second)
			if written := g.checkpoint == g.applied.Load(); written == full {
				t.Errorf("persisted %v, disk full %v: checkpoint written %v", persisted, full, written)
			}
		}
	}
}

// purgingMachine takes the command 0 for a purge.
type purgingMachine struct{ *dataMachine }

func (m purgingMachine) Admit(r Request) []byte {
	if r.(*command).value != 0 {
		return m.dataMachine.Admit(r)
	}
	return record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, 1))
}

func (m purgingMachine) Apply(e record.Entry, rs []Request) error {
	if record.KindOf(e.Data) != record.KindPurge {
		return m.dataMachine.Apply(e, rs)
	}
	m.log.SetImage(e.Index, segment.Image{})
	rs[0].(*command).finish(nil)
	return nil
}

// A purged image stays until a checkpoint covers the purge, unless only its deletion can make space for that.
func TestPurgeDeletesTheImageIfNoCheckpointFits(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		image := segment.Image{Boundary: 1, FirstIndex: 1}
		gc := groupConfig(5, purgingMachine{&dataMachine{listMachine: &listMachine{t: t}, keepLast: 1000, image: image}})
		gc.SegmentBytes = 4 << 10
		var failure error
		g, pass := startOnManualClock(t, gc, func(op vfs.Op) error {
			if op.Kind == vfs.OpRename && !strings.Contains(op.Name, ".start") {
				return failure
			}
			return nil
		})
		for value := range uint64(50) {
			submit(t, g, 1+value)
			pass(stageTick)
		}
		failure = syscall.EIO
		submit(t, g, 0)
		for _, failure = range []error{syscall.EIO, syscall.ENOSPC} {
			pass(10 * time.Second)
			if deleted := g.log.FirstIndex() > 1; deleted != isDiskFull(failure) {
				t.Errorf("checkpoints fail with %q, and the log begins at %d", failure, g.log.FirstIndex())
			}
		}
	})
}
