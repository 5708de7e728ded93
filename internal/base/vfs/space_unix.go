//go:build unix

package vfs

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

var errNoSize = errors.New("the file system reports no size")

func (osFS) Free(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err = unix.Statfs(dir, &st); err == nil {
		free, total, err = diskSpace(st.Bavail, st.Blocks, blockSize(&st))
	}
	if err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return free, total, nil
}

// diskSpace converts the block counts of statfs. File systems without a fixed size report either 8 EiB and more, or zero.
func diskSpace(freeBlocks, blocks, blockSize uint64) (free, total uint64, err error) {
	if total = diskBytes(blocks, blockSize); total == 0 {
		return 0, 0, errNoSize
	}
	return min(diskBytes(freeBlocks, blockSize), total), total, nil
}

func diskBytes(blocks, blockSize uint64) uint64 {
	return min(blocks, MaxDiskBytes/max(blockSize, 1)) * blockSize
}

func (osFS) Inodes(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(dir, &st)
	if err == nil {
		free, total, err = inodeCounts(uint64(st.Ffree), st.Files)
	}
	if err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return free, total, nil
}

// inodeCounts validates the counts of statfs. File systems without a limit report a total of zero, as Btrfs does, or more free inodes
// than they have, such as -1.
func inodeCounts(free, total uint64) (uint64, uint64, error) {
	if total == 0 || free > total {
		return 0, 0, errNoInodeCount
	}
	return free, total, nil
}

// unallocated returns FileInfo.Unallocated. The unit of Stat_t.Blocks is the same on all file systems.
func unallocated(fi os.FileInfo) int64 {
	return max(0, fi.Size()-fi.Sys().(*syscall.Stat_t).Blocks*512)
}
