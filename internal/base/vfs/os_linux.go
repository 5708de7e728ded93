package vfs

import (
	"cmp"
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// maxIovecs is UIO_MAXIOV, the most buffers that one pwritev takes.
const maxIovecs = 1024

// dirFlags open a directory, and nothing else.
const dirFlags = os.O_RDONLY | unix.O_DIRECTORY

// open is os.OpenFile without the five system calls by which that finds out that a file cannot be polled, and without access times:
// the first read after each write would be a write to the file system's journal.
func open(name string, flag int) (*os.File, error) {
	flag |= unix.O_CLOEXEC | unix.O_NOATIME
	for {
		fd, err := unix.Open(name, flag, filePerm)
		switch {
		case err == nil:
			return os.NewFile(uintptr(fd), name), nil
		case errors.Is(err, unix.EPERM) && flag&unix.O_NOATIME != 0:
			flag &^= unix.O_NOATIME // only a file's owner may ask for that
		case !errors.Is(err, unix.EINTR):
			return nil, &os.PathError{Op: "open", Path: name, Err: err}
		}
	}
}

func (f *osFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	var size int64
	for _, b := range bufs {
		size += int64(len(b))
	}
	f.prepareWrite(off, size)
	n, err := writevLoop(bufs, off, maxIovecs, func(b [][]byte, off int64) (int, error) {
		if len(b) == 1 {
			return unix.Pwrite(f.fd, b[0], off)
		}
		return unix.Pwritev(f.fd, b, off)
	})
	runtime.KeepAlive(f)
	if err != nil {
		return n, &os.PathError{Op: "pwritev", Path: f.f.Name(), Err: err}
	}
	return n, nil
}

func (f *osFile) Datasync() error { return f.retry("fdatasync", fdatasync) }

func (f *osFile) Preallocate(off, n int64) error {
	err := f.retry("fallocate", func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, off, n)
	})
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return err
}

func (f *osFile) StartWriteback(off, n int64) error {
	return f.retry("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (f *osFile) AwaitWriteback(off, n int64) error {
	return f.retry("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	})
}

func (f *osFile) DropCache(off, n int64) error {
	return f.retry("fadvise", func(fd int) error { return unix.Fadvise(fd, off, n, unix.FADV_DONTNEED) })
}

// blockSize is the unit of the block counts. Bsize is only the preferred size of a transfer: 1 MiB on virtiofs.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }

func (f *osFile) AdviseWillNeed(off, n int64) {
	_ = unix.Fadvise(f.fd, off, n, unix.FADV_WILLNEED)
	runtime.KeepAlive(f)
}
