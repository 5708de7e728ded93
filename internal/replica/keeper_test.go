package replica

import (
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Segments go only when a checkpoint covers them, and on a full disk there may be no further entry that makes one due.
func TestFailedCheckpointIsRepeated(t *testing.T) { inVirtualTime(t, testFailedCheckpointIsRepeated) }

func testFailedCheckpointIsRepeated(t *testing.T) {
	for _, persisted := range []bool{false, true} {
		full, now := false, clock.NewManual(1)
		cfg := testConfig(vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if full && op.Kind == vfs.OpRename {
				return syscall.ENOSPC
			}
			return nil
		}))
		cfg.Clock, cfg.Tick, cfg.Manual = now, stageTick, true
		h, gc := openHost(t, cfg), groupConfig(5, &listMachine{t: t})
		gc.Persisted = persisted
		g, err := h.StartGroup(t.Context(), gc)
		if err != nil {
			t.Fatal(err)
		}
		pass := func(d time.Duration) {
			for range d / stageTick {
				now.Advance(stageTick)
				turns(h)
			}
		}
		pass(time.Second)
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
