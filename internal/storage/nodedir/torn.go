package nodedir

import "github.com/whippetmq/whippet/internal/base/group"

// A group is marked as torn if the page cache was lost while its replica flushed before it acknowledged (caching.go). That is
// no suspicion, because everything that it acknowledged is there. But a write that nobody was told of may be incomplete, which must not
// be taken for corruption. The mark is stored, since the start that notices the loss may end before it has opened the log.

// Torn reports whether a group's log may end with an incomplete write.
func (s *Suspects) Torn(id group.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.torn[id]
}

// ClearTorn ends Torn once the log has been opened, and reports whether that changed it. The next write of the table makes it durable.
func (s *Suspects) ClearTorn(id group.ID) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed = s.table.torn[id]
	delete(s.table.torn, id)
	return changed
}
