package segment

import (
	"errors"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// TestUnreadableCheckpoint: a bad sector in the newest checkpoint must not keep the group from starting for good.
func TestUnreadableCheckpoint(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	if err := errors.Join(
		WriteCheckpoint(mem, testDir, testGroup, 3, []byte("old")),
		WriteCheckpoint(mem, testDir, testGroup, 5, []byte("new")),
	); err != nil {
		t.Fatal(err)
	}
	failures := 1
	transient := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && failures > 0 {
			failures--
			return syscall.EIO
		}
		return nil
	})
	if index, body, err := List(transient, testDir).LoadCheckpoint(testGroup); index != 5 || string(body) != "new" || err != nil {
		t.Errorf("after one failed read: checkpoint %d, %q, %v", index, body, err)
	}
	mem.BreakSector(testDir+"/"+CheckpointName(5), 0)
	if index, body, err := List(mem, testDir).LoadCheckpoint(testGroup); index != 3 || string(body) != "old" || err != nil {
		t.Errorf("with a bad sector: checkpoint %d, %q, %v", index, body, err)
	}
}

// TestRepairWhoseFlushFails: the device still has the damage, so the next inspection must find it.
func TestRepairWhoseFlushFails(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	l, _ := openOn(t, mem, Options{}, 0)
	appendDurably(t, l, 3, 600)
	l, _ = openOn(t, mem, Options{}, 0) // with nothing in its tail cache
	s := l.Segments()[0]
	whole, err := vfs.ReadFile(mem, s.File, 1<<20)
	if err = errors.Join(err, vfs.ReplaceFile(mem, "whole", whole)); err != nil {
		t.Fatal(err)
	}
	mem.Corrupt(s.File, s.FileBytes/2, 1)
	found, err := l.Inspect(s.File, nil)
	if len(found) != 1 || err != nil {
		t.Fatalf("inspect: %v, %v", found, err)
	}
	noFlush := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			return syscall.EIO
		}
		return nil
	})
	if err := found[0].Repair(noFlush, "whole"); !errors.Is(err, syscall.EIO) {
		t.Fatalf("repair: %v", err)
	}
	if found, err := l.Inspect(s.File, nil); len(found) != 1 || err != nil {
		t.Errorf("inspect again: %v, %v", found, err)
	}
}
