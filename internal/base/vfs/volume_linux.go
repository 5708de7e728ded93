package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

type osVolume struct {
	dir osFile
	st  unix.Stat_t
}

func (osFS) OpenVolume(dir string) (Volume, error) {
	if !syncfsTells(dir) {
		return nil, errors.ErrUnsupported
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	v := &osVolume{dir: osFile{f: f, fd: int(f.Fd())}}
	if err := v.dir.retry("fstat", func(fd int) error { return unix.Fstat(fd, &v.st) }); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return v, nil
}

// syncfsTells reports whether syncfs waits for the device and reports every failure. Linux before 5.17 drops some of them, and network or
// user-space file systems may do nothing at all.
func syncfsTells(dir string) bool {
	var system unix.Utsname
	var fs unix.Statfs_t
	if unix.Uname(&system) != nil || unix.Statfs(dir, &fs) != nil {
		return false
	}
	var major, minor int
	_, _ = fmt.Sscanf(unix.ByteSliceToString(system.Release[:]), "%d.%d", &major, &minor) // what cannot be read is too old
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return major > 5 || major == 5 && minor >= 17
	}
	return false
}

func (v *osVolume) Has(dir string) bool {
	var st unix.Stat_t
	return unix.Stat(dir, &st) == nil && st.Dev == v.st.Dev
}

func (v *osVolume) Sync() error {
	if err := v.dir.retry("syncfs", unix.Syncfs); err != nil {
		return err
	}
	return v.dir.Sync() // without a journal the last blocks are written after the device has emptied its cache
}

func (v *osVolume) Close() error { return v.dir.Close() }
