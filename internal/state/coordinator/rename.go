package coordinator

import "slices"

// fenceRenamedReaders removes the classic members that subscribe to a name which a rename has given to another topic. They know topics
// only by name, so they would continue at their positions in the former topic, and commit those. A removed member discards its positions
// and joins again. The consumer protocol assigns by topic id, and needs none of this.
//
// It precedes every request, so no commit is accepted with the newer catalog first. A generation records the renames that it follows, so
// that a new leader fences for those that its predecessor has missed, and for no others.
func (l *Leader) fenceRenamedReaders() {
	if l.machine.cfg.Catalog == nil {
		return
	}
	before := l.catalog
	if l.catalog = l.machine.cfg.Catalog(); before != nil && before.Index() == l.catalog.Index() {
		return
	}
	renamed := l.catalog.RenamedSince(before)
	if len(renamed) == 0 {
		return
	}
	for _, index := range renamed {
		l.lastRename = max(l.lastRename, index)
	}
	for id, g := range l.active {
		var handled uint64
		if stored := l.state.groups[id]; stored != nil {
			handled = stored.lastRename
		}
		subscribes := func(m *activeMember) bool {
			return slices.ContainsFunc(m.interest(g.protocolType).Topics, func(name string) bool { return renamed[name] > handled })
		}
		if g.evict(subscribes) {
			g.advance()
		}
	}
}
