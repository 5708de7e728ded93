package replica

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// New logs get their first entries one after the other, a few per tick.
func TestFirstFlushesShareTheVolume(t *testing.T) {
	const logs = 8 * vfs.ManyFlushes
	flushes, now := 0, clock.NewManual(1)
	cfg := testConfig(vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && op.Name == "/data" {
			flushes++
		}
		return nil
	}))
	cfg.Clock, cfg.Tick, cfg.Manual, cfg.MaxOpenFiles = now, stageTick, true, 4*logs
	h := openHost(t, cfg)
	pass := func(d time.Duration) {
		for now.Advance(d); h.Turn(); {
		}
	}
	for id := range GroupID(logs) {
		g, err := h.StartGroup(t.Context(), groupConfig(id+1, &listMachine{t: t}))
		if err != nil {
			t.Fatal(err)
		}
		pass(0)
		submit(t, g, 1)
		pass(stageTick / 16)
	}
	if flushes == 0 || flushes > 2*vfs.ManyFlushes {
		t.Errorf("a common ancestor of %d logs was flushed %d times", logs, flushes)
	}
}
