package vfs

// SetInodes limits the number of files and directories; 0 lifts the limit. A creation beyond it fails with ENOSPC.
func (m *Mem) SetInodes(n uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inodes = n
}

// UsedInodes returns the number of files and directories, including the root.
func (m *Mem) UsedInodes() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.root.count()
}

// Inodes implements FS. Without a limit there is no count.
func (m *Mem) Inodes(string) (free, total uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.inodes == 0 {
		return 0, 0, errNoInodeCount
	}
	return m.inodes - min(m.inodes, m.root.count()), m.inodes, nil
}

// lacksInode requires m.mu.
func (m *Mem) lacksInode() bool { return m.inodes > 0 && m.root.count() >= m.inodes }

func (n *node) count() uint64 {
	count := uint64(1)
	for _, child := range n.children {
		count += child.count()
	}
	return count
}
