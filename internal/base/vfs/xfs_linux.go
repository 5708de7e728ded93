package vfs

import (
	"math"
	"runtime"

	"golang.org/x/sys/unix"
)

// When a write extends a file beyond its blocks, XFS speculatively allocates as much again as the file has, and reports that as used for
// minutes. A disk can then seem full when half of it is free. Releasing the blocks needs either privileges, or a truncation that flushes
// the file and must exclude appends, and the next write takes them again. So files on XFS allocate their blocks before they write to them,
// in small steps. That changes neither the size nor the content, and needs no lock.
const (
	// xfsSmallFile is the size up to which XFS does not speculate.
	xfsSmallFile = 64 << 10
	// The steps are large enough to keep a file of 1 GiB within about 500 extents.
	minAllocationStep, maxAllocationStep = 64 << 10, 4 << 20
	// scarceSpace is never allocated ahead of a write. It covers a node's emergency space.
	scarceSpace = 128 << 20
)

// allocationStep returns how much to allocate beyond a write to a file of some size. The rest of the last step stays with the file.
func allocationStep(size, free int64) int64 {
	return min(max(size/64, minAllocationStep), maxAllocationStep, max(0, free-scarceSpace)/256)
}

// prepareWrite keeps XFS from speculating on a write of n bytes. It leaves errors for the write to report.
func (f *osFile) prepareWrite(off, n int64) {
	if off+n <= max(xfsSmallFile, f.prepared.Load()) {
		return
	}
	defer runtime.KeepAlive(f)
	var st unix.Statfs_t
	if unix.Fstatfs(f.fd, &st) != nil || uint32(st.Type) != unix.XFS_SUPER_MAGIC {
		f.prepared.Store(math.MaxInt64)
		return
	}
	n += allocationStep(off, int64(diskBytes(st.Bavail, blockSize(&st))))
	if f.Preallocate(off, n) == nil {
		f.prepared.Store(off + n)
	}
}
