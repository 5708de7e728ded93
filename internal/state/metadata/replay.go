package metadata

// A replica whose log was repaired or replaced restores an older checkpoint, and applies the entries after it again. Other goroutines
// must not see that replay: they would take newer partitions for deleted, revive revoked permissions and drop sessions. So the machine
// replays into a private state, and the published one stays until the replay has reached it.

// replaying reports whether the applied state is private.
func (m *Machine) replaying() bool { return m.sessions != m.table }

// advanceTo records that the applied state is that of a log index, and publishes it unless the published state is newer.
func (m *Machine) advanceTo(index uint64) {
	switch m.index = index; {
	case !m.replaying():
		m.applied.Store(index)
	case index >= m.applied.Load():
		m.endReplay()
	}
}

// endReplay publishes the private state.
func (m *Machine) endReplay() {
	m.table.replace(m.sessions) // under its own lock, because others may be looking things up
	m.sessions = m.table
	m.publish(m.current)
	m.applied.Store(max(m.index, m.applied.Load())) // after the catalog, as for an entry; a checkpoint's index may be that of an empty entry
}
