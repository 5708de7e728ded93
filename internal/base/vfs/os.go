package vfs

import (
	"errors"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

// filePerm and dirPerm keep messages and secrets from other users of the machine.
const (
	filePerm = 0o600
	dirPerm  = 0o750
)

type osFS struct{}

// OS returns the file system of the machine.
func OS() FS { return osFS{} }

func (osFS) OpenFile(name string, flag int) (File, error) {
	f, err := open(name, flag&^ReadUncached)
	if err != nil {
		return nil, err
	}
	file := &osFile{f: f, fd: int(f.Fd())}
	if flag == ReadUncached {
		return bypassCache(file), nil
	}
	return file, nil
}

func (o osFS) Create(name string) (File, error) {
	return o.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (osFS) MkdirAll(dir string) error            { return os.MkdirAll(dir, dirPerm) }
func (osFS) Remove(name string) error             { return os.Remove(name) }
func (osFS) RemoveAll(name string) error          { return os.RemoveAll(name) }
func (osFS) Rename(oldname, newname string) error { return os.Rename(oldname, newname) }

func (osFS) List(dir string) ([]DirEntry, error) {
	f, err := open(dir, dirFlags)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	list, err := f.ReadDir(-1)
	if err != nil {
		return nil, err
	}
	out := make([]DirEntry, len(list))
	for i, e := range list {
		out[i] = DirEntry{Name: e.Name(), Dir: e.IsDir()}
	}
	slices.SortFunc(out, func(a, b DirEntry) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

func (osFS) Stat(name string) (FileInfo, error) {
	fi, err := os.Stat(name)
	if err != nil {
		return FileInfo{}, err
	}
	if fi.IsDir() {
		return FileInfo{Dir: true}, nil
	}
	return FileInfo{Size: fi.Size(), Unallocated: unallocated(fi)}, nil
}

func (osFS) SyncDir(dir string) error {
	f, err := open(dir, os.O_RDONLY)
	if err != nil {
		return err
	}
	err = f.Sync()
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// osFile keeps the descriptor beside the os.File for the calls that package os
// does not have. The os.File owns it.
type osFile struct {
	f  *os.File
	fd int

	prepared atomic.Int64 // prepareWrite has nothing to do below this position
}

func (f *osFile) ReadAt(p []byte, off int64) (int, error) { return f.f.ReadAt(p, off) }
func (f *osFile) Sync() error                             { return f.f.Sync() }
func (f *osFile) Close() error                            { return f.f.Close() }

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	f.prepareWrite(off, int64(len(p)))
	return f.f.WriteAt(p, off)
}

func (f *osFile) Truncate(size int64) error {
	defer f.prepared.Store(0) // the blocks beyond the size are freed
	return f.f.Truncate(size)
}

func (f *osFile) Size() (int64, error) {
	fi, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	return fi.Size(), nil
}

// retry repeats a call that a signal interrupted and names the file in errors.
func (f *osFile) retry(op string, call func(fd int) error) error {
	for {
		err := call(f.fd)
		runtime.KeepAlive(f)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			return &os.PathError{Op: op, Path: f.f.Name(), Err: err}
		}
		return nil
	}
}

// writevLoop writes all buffers with a primitive that may write fewer bytes
// than asked for. It takes at most maxIov buffers per call, which is the
// kernel's limit, and continues inside a buffer after a short write.
func writevLoop(bufs [][]byte, off int64, maxIov int, writev func(bufs [][]byte, off int64) (int, error)) (int, error) {
	total := 0
	var head []byte // the rest of a buffer that was written in part
	for len(bufs) > 0 {
		if len(head) == 0 && len(bufs[0]) == 0 {
			bufs = bufs[1:]
			continue
		}
		var n int
		var err error
		if len(head) > 0 {
			n, err = writev([][]byte{head}, off)
		} else {
			n, err = writev(bufs[:min(len(bufs), maxIov)], off)
		}
		if n > 0 {
			total += n
			off += int64(n)
		}
		if err != nil {
			if errors.Is(err, syscall.EINTR) {
				continue
			}
			return total, err
		}
		if n <= 0 {
			return total, io.ErrShortWrite
		}
		for n > 0 {
			cur := bufs[0]
			if len(head) > 0 {
				cur = head
			}
			if n < len(cur) {
				head = cur[n:]
				break
			}
			n -= len(cur)
			head = nil
			bufs = bufs[1:]
		}
	}
	return total, nil
}
