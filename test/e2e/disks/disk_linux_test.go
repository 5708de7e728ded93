package disks

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// The ioctl FS_IOC_SHUTDOWN, and its flag that flushes neither data nor the journal.
const (
	shutdownRequest = 0x8004587d
	withoutFlush    = 2
	loopMajor       = 7
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, command ...string) {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(command, " "), err, out)
	}
}

// newMountDir returns a directory whose mounts and unmounts reach the mount namespaces of running nodes. Otherwise each node would keep
// the disks of the others mounted.
func newMountDir(t *testing.T) string {
	dir := t.TempDir()
	run(t, "mount", "-t", "tmpfs", "-o", "size=1m", "--make-shared", "none", dir)
	t.Cleanup(func() { run(t, "umount", "--lazy", dir) })
	return dir
}

// disk is a file system in an image file.
type disk struct {
	t                   *testing.T
	format, image, path string
	mounted             bool
}

func newDisk(t *testing.T, format, size, image, path string) *disk {
	d := &disk{t: t, format: format, image: image, path: path}
	must(t, os.Mkdir(path, 0o700))
	run(t, "truncate", "--size", size, image)
	run(t, "mkfs."+format, "-q", image)
	d.mount()
	t.Cleanup(d.unmount)
	return d
}

func (d *disk) mount() {
	run(d.t, "mount", "-t", d.format, "-o", "loop", d.image, d.path)
	d.mounted = true
}

func (d *disk) unmount() {
	if d.mounted {
		run(d.t, "umount", d.path)
		d.mounted = false
	}
}

// shutDown ends all writes to the image.
func (d *disk) shutDown() {
	dir, err := os.Open(d.path)
	must(d.t, err)
	defer dir.Close()
	var stat unix.Stat_t
	must(d.t, unix.Fstat(int(dir.Fd()), &stat))
	if !d.mounted || unix.Major(stat.Dev) != loopMajor {
		d.t.Fatalf("%s is not on a loop device", d.path)
	}
	must(d.t, unix.IoctlSetPointerInt(int(dir.Fd()), shutdownRequest, withoutFlush))
}

// writeBack does what the kernel may do at any moment. It writes ranges of a share of the files, and commits the file system's journal.
func (d *disk) writeBack(rng *rand.Rand, share float64) {
	const writeAndWait = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	must(d.t, filepath.WalkDir(d.path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		if rng.Float64() < share {
			return unix.SyncFileRange(int(file.Fd()), rng.Int64N(2)*rng.Int64N(1<<16), rng.Int64N(3)*4096, writeAndWait)
		}
		return nil
	}))
	other, err := os.Create(filepath.Join(d.path, "another-program"))
	must(d.t, err)
	defer other.Close()
	must(d.t, other.Sync())
}
