//go:build unix

package vfs

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, filePerm)
	if err != nil {
		return nil, err
	}
	for {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, lockedError(name)
		}
		return nil, &os.PathError{Op: "flock", Path: name, Err: err}
	}
	return fileLock{f}, nil
}

// fileLock holds the lock of a file. The file outlives it, so that two processes never lock two different files of the same name.
type fileLock struct{ f *os.File }

// Close unlocks before it closes. The lock would otherwise last as long as any other reference to the open file, such as that of a child
// process between fork and exec.
func (l fileLock) Close() error {
	return errors.Join(unix.Flock(int(l.f.Fd()), unix.LOCK_UN), l.f.Close())
}
