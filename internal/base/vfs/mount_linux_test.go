package vfs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlockSizeIsTheFragmentSize(t *testing.T) {
	if got := blockSize(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096}); got != 4096 {
		t.Errorf("as on virtiofs: %d", got)
	}
	if got := blockSize(&unix.Statfs_t{Bsize: 1024}); got != 1024 {
		t.Errorf("without a fragment size: %d", got)
	}
}

func TestSuperblockID(t *testing.T) {
	sysfs := t.TempDir()
	super := filepath.Join(sysfs, "fs/xfs/dm-3")
	succeed(t, os.MkdirAll(filepath.Join(sysfs, "dev/block"), 0o700), os.MkdirAll(super, 0o700),
		os.Symlink("../../devices/virtual/block/dm-3", filepath.Join(sysfs, "dev/block/253:3")))
	first, ok := superblockID(sysfs, 253, 3)
	if !ok {
		t.Fatal("a mounted device has no id")
	}
	succeed(t, os.Rename(super, super+".gone")) // keeps its inode number in use
	if _, ok := superblockID(sysfs, 253, 3); ok {
		t.Error("a device without a known file system has an id")
	}
	succeed(t, os.Mkdir(super, 0o700))
	if second, ok := superblockID(sysfs, 253, 3); !ok || second == first {
		t.Errorf("id %d after a remount, %d before", second, first)
	}
}
