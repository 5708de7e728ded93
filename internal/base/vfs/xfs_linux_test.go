package vfs

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAllocationStepsLeaveTheDiskUsable(t *testing.T) {
	const disk, write = 10 << 30, 100_000
	for _, files := range []int64{1, 12, 1000} {
		var size, written int64
		allocated, free := make([]int64, files), int64(disk)
		for ; free > 16<<20; size += write { // the files grow evenly, so all take a step at once
			for i := 0; i < len(allocated) && free > 16<<20; i++ {
				if written += write; size+write <= allocated[i] {
					continue
				}
				step := allocationStep(size, free)
				if step > 0 && free-step < 80<<20 {
					t.Fatalf("%d files: a step of %d takes emergency space", files, step)
				}
				free, allocated[i] = free-(size+write+step-allocated[i]), size+write+step
			}
		}
		if written < disk*99/100 {
			t.Errorf("%d files: full after %d bytes", files, written)
		}
	}
}

// mountXFS returns a new file system that only the calling goroutine sees.
func mountXFS(t *testing.T) string {
	runtime.LockOSThread() // never unlocked, so no other goroutine gets the namespace
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Skipf("no mount namespace: %v", err)
	}
	dir, image := t.TempDir(), filepath.Join(t.TempDir(), "image")
	for _, command := range [][]string{
		{"mount", "--make-rprivate", "/"}, {"mkfs.xfs", "-d", "file,size=1g,name=" + image}, {"mount", "-o", "loop", image, dir},
	} {
		if out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Skipf("%s: %v: %s", command, err, out)
		}
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func TestXFSDoesNotSpeculate(t *testing.T) {
	name, chunk := filepath.Join(mountXFS(t), "log"), make([]byte, 100_000)
	for _, write := range []func(File, int64) (int, error){
		func(f File, off int64) (int, error) { return f.WriteAt(chunk, off) },
		func(f File, off int64) (int, error) { return f.WritevAt([][]byte{chunk[:9], chunk[9:]}, off) },
	} {
		f, err := OS().OpenFile(name, os.O_RDWR|os.O_CREATE)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		for _, size := range []int64{0, 1 << 20} {
			if err := f.Truncate(size); err != nil {
				t.Fatal(err)
			}
			for size < 3<<20 {
				n, err := write(f, size)
				size += int64(n)
				var st unix.Stat_t
				if err != nil || unix.Stat(name, &st) != nil || st.Size != size || st.Blocks*512 > size+128<<10 {
					t.Fatalf("after %d bytes the file has %d, and takes %d: %v", size, st.Size, st.Blocks*512, err)
				}
			}
		}
	}
}
