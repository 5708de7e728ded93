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

// TestFailedReplayRestoresOtherLogs: if one segment cannot be written, an operator may move the journal away. That must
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

// A log that cannot take its records keeps only its own replica from starting, and loses nothing if the error ends.
func TestFailedReplayDelaysOnlyItsLog(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		fs := vfs.NewMem(1)
		h := openJournalHost(t, fs, testBoot)
		h.startGroups()
		h.write(6)
		failing := h.groups[0].cfg
		disk := &brokenDisk{Mem: fs.CrashClone(1), dir: failing.Dir + "/", kinds: []vfs.OpKind{vfs.OpWrite}, err: syscall.EIO}
		h = openJournalHost(t, disk.mount(), "boot-2")
		if _, err := h.StartGroup(t.Context(), failing); !errors.Is(err, errUnreadableAlone) {
			t.Fatalf("the start of its group returned %v", err)
		}
		other, _ := h.startGroup(1, true)
		h.groups = []*Group{other}
		h.turns()
		h.write(30)
		disk.err = nil
		if restarts {
			h = openJournalHost(t, disk.CrashClone(2), "boot-3")
			other, _ = h.startGroup(1, true)
		}
		_, m := h.startGroup(0, true)
		h.groups = []*Group{other}
		h.turns()
		h.write(2)
		if got := m.list(); !slices.Equal(got, upTo(6)) {
			t.Errorf("the group has %v", got)
		}
		if got := other.machine.(*listMachine).list(); !slices.Equal(got, slices.Concat(upTo(6), upTo(30), upTo(2))) {
			t.Errorf("the other group has %v", got)
		}
		if !h.journal.Stats().Active {
			t.Error("the journal has not resumed")
		}
	}
}
