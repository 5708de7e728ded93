package vfs

import (
	"errors"
	"io"
	"os"
)

// The command line reads files on Windows. Nodes do not run there (server.Start): they need what is refused here.

func (osFS) Lock(name string) (io.Closer, error) {
	return nil, &os.PathError{Op: "lock", Path: name, Err: errors.ErrUnsupported}
}

func (osFS) Free(dir string) (free, total uint64, err error) {
	return 0, 0, &os.PathError{Op: "free space", Path: dir, Err: errors.ErrUnsupported}
}

func (osFS) Inodes(string) (free, total uint64, err error) { return 0, 0, errNoInodeCount }

func unallocated(os.FileInfo) int64 { return 0 }
