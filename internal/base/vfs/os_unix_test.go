//go:build unix

package vfs

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A child process has a duplicate of every descriptor between fork and exec.
func TestLockEndsWhileItsDescriptorHasADuplicate(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	lock, err := osFS{}.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	duplicate, err := unix.Dup(int(lock.(fileLock).f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(duplicate)
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if lock, err = (osFS{}).Lock(name); err != nil {
		t.Fatalf("lock after close: %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
}
