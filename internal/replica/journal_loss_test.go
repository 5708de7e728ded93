package replica

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// TestFailedReplayRestoresOtherLogs: if one segment cannot be written, the node starts only after the journal is moved away. That must
// cost the other partitions nothing, and sole replicas must accept writes again.
func TestFailedReplayRestoresOtherLogs(t *testing.T) {
	fs := vfs.NewMem(1)
	h := openJournalHost(t, fs, testBoot)
	h.startGroups()
	h.write(6)
	crashed, failing := fs.CrashClone(1), h.groups[0].cfg.Dir+"/"
	cfg := testConfig(vfs.NewFaulty(crashed, func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, failing) {
			return syscall.EIO
		}
		return nil
	}))
	cfg.Dir, cfg.BootID, cfg.Manual = "/data", "boot-2", true
	if _, err := Open(t.Context(), cfg); !errors.Is(err, syscall.EIO) {
		t.Fatalf("the start returned %v", err)
	}
	crashed = crashed.CrashClone(2)
	if err := crashed.Remove(testJournal); err != nil {
		t.Fatal(err)
	}
	h = openJournalHost(t, crashed, "boot-3")
	h.startGroups()
	for range 20 {
		h.clock.Advance(100 * time.Millisecond)
		h.turns()
	}
	for i := 1; i < len(h.machines); i++ {
		if got := h.machines[i].list(); !slices.Equal(got, upTo(6)) {
			t.Errorf("group %d has %v", i, got)
		}
	}
	h.write(1)
}
