package vfs

import "slices"

// This file has the faults of the device and the page cache of a Mem.

// failWriteback is a flush that fails: the writes count as done and stay readable, but only the size that they gave the file can
// still reach the device.
func (f *memFile) failWriteback() {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	size := int64(len(f.n.flushed))
	for i, op := range f.n.fileOps {
		if op.data == nil {
			size = op.off
		} else {
			size = max(size, op.off+int64(len(op.data)))
		}
		f.n.fileOps[i] = fileOp{off: size}
	}
	f.n.failures++
	f.failures = f.n.failures
}

func (f *memFile) DropCache(off, n int64) error {
	if err := f.begin("fadvise", false); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	if size := int64(len(f.n.data)); off < size {
		stored := slices.Clone(f.n.flushed)
		for _, op := range f.n.fileOps {
			stored = op.apply(stored)
		}
		f.n.data = writable(f.n.data)
		copy(f.n.data[off:min(off+n, size)], stored[off:])
	}
	return nil
}

// Corrupt flips the given bits of one byte of a file, in what is written and
// in what is flushed, as a failing device would. It reports whether the file
// has such a byte.
func (m *Mem) Corrupt(name string, off int64, mask byte) bool {
	return m.harm(name, off, func(n *node) {
		n.data = writable(n.data)
		n.data[off] ^= mask
		n.flushed = writable(n.flushed)
		n.flushed[off] ^= mask
	})
}

// BreakSector makes reads of the sector with this byte fail with EIO, also after a crash, until the sector is overwritten as a whole
// or truncated away. It reports whether the file has such a byte.
func (m *Mem) BreakSector(name string, off int64) bool {
	return m.harm(name, off, func(n *node) { n.bad = append(n.bad, off-off%sectorSize) })
}

// harm flushes a file and corrupts it, if it has a byte at off.
func (m *Mem) harm(name string, off int64, damage func(*node)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	if n == nil || n.isDir() || off < 0 || off >= int64(len(n.data)) {
		return false
	}
	n.syncFile()
	damage(n)
	return true
}

// firstBad is the first position in a range that cannot be read.
func (n *node) firstBad(off, length int64) (at int64, found bool) {
	at = min(off+length, int64(len(n.data)))
	for _, sector := range n.bad {
		if sector < at && off < sector+sectorSize {
			at, found = max(sector, off), true
		}
	}
	return at, found
}

// remap replaces the bad sectors of which nothing is left outside a range that was written or cut off.
func (n *node) remap(from, to int64) {
	n.bad = slices.DeleteFunc(n.bad, func(sector int64) bool {
		return from <= sector && min(sector+sectorSize, int64(len(n.data))) <= to
	})
}
