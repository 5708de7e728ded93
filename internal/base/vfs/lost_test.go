package vfs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func write(f File, b []byte, off int64) error {
	_, err := f.WriteAt(b, off)
	return err
}

func contentIs(t *testing.T, what string, fs FS, want []byte) {
	t.Helper()
	if got, err := ReadFile(fs, "f", 1<<30); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s: %d bytes, %d of them zero, error %v; want %d bytes, %d of them zero", what,
			len(got), bytes.Count(got, []byte{0}), err, len(want), bytes.Count(want, []byte{0}))
	}
}

// afterFailedFlush returns a file whose first bytes are durable, and whose rest a flush has failed to write. other was open meanwhile.
func afterFailedFlush(t *testing.T, content []byte, durable int) (mem *Mem, f, other File) {
	t.Helper()
	mem = NewMem(1)
	var failure error
	f, err := NewFaulty(mem, func(Op) error { return failure }).Create("f")
	succeed(t, err)
	other, err = mem.OpenFile("f", os.O_RDWR)
	succeed(t, err, mem.SyncDir("."), write(f, content[:durable], 0), f.Sync(), write(f, content[durable:], int64(durable)))
	failure = syscall.EIO
	if err := f.Datasync(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("flush: %v", err)
	}
	failure = nil
	return mem, f, other
}

func TestFailedFlushLeavesCleanPages(t *testing.T) {
	mem, f, other := afterFailedFlush(t, []byte("durable, lost"), 7)
	if first, second := other.Sync(), other.Sync(); !errors.Is(first, syscall.EIO) || second != nil {
		t.Errorf("another handle reports %v, then %v", first, second)
	}
	succeed(t, write(f, []byte(", later"), 13), f.Sync())
	contentIs(t, "the next process", mem.KillClone(), []byte("durable, lost, later"))
	holed := []byte("durable\x00\x00\x00\x00\x00\x00, later")
	contentIs(t, "after a reboot", mem.CrashClone(1), holed)
	succeed(t, write(f, []byte(", dirty"), 20), f.DropCache(0, 100))
	contentIs(t, "after an eviction", mem, append(holed, ", dirty"...))
}

func TestRestoreLostWrites(t *testing.T) {
	content := bytes.Repeat([]byte("0123456"), restoreChunk/7+1000)
	const durable = restoreChunk - 5000
	mem, f, _ := afterFailedFlush(t, content, durable)
	n, err := RestoreLostWrites(f, durable)
	succeed(t, err, f.Sync())
	if lost := int64(len(content) - durable); n < lost || n >= lost+pageSize {
		t.Errorf("%d bytes restored, %d were lost", n, lost)
	}
	contentIs(t, "after a reboot", mem.CrashClone(1), content)

	onDisk, err := OS().Create(filepath.Join(t.TempDir(), "f"))
	succeed(t, err)
	defer func() { succeed(t, onDisk.Close()) }()
	succeed(t, write(onDisk, content[:3*pageSize], 0))
	for _, sound := range []File{f, onDisk} {
		if n, err := RestoreLostWrites(sound, 0); n != 0 || err != nil {
			t.Errorf("a sound file: %d bytes restored, %v", n, err)
		}
	}
}

func TestBadSector(t *testing.T) {
	mem, content := NewMem(1), bytes.Repeat([]byte{1}, 3*sectorSize)
	succeed(t, ReplaceFile(mem, "f", content))
	if !mem.BreakSector("f", sectorSize+7) {
		t.Fatal("no such byte")
	}
	mem = mem.KillClone().CrashClone(1)
	f, err := mem.OpenFile("f", os.O_RDWR)
	succeed(t, err, write(f, content[:100], sectorSize))
	buf := make([]byte, len(content))
	if n, err := f.ReadAt(buf, 0); n != sectorSize || !IsUnreadable(err) {
		t.Errorf("read across it: %d bytes, %v", n, err)
	}
	if _, err := f.ReadAt(buf[:sectorSize], 2*sectorSize); err != nil {
		t.Errorf("read after it: %v", err)
	}
	succeed(t, write(f, content[:sectorSize], sectorSize))
	contentIs(t, "after it was overwritten", mem, content)
}

func TestOnlyRemountChangesMountID(t *testing.T) {
	mem := NewMem(1)
	again := mem.RemountClone(1)
	if id := again.MountID("."); id == mem.MountID(".") || id != again.KillClone().MountID(".") || id != again.CrashClone(1).MountID(".") {
		t.Errorf("mount id %q after a remount, %q before", id, mem.MountID("."))
	}
}
