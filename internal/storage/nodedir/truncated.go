package nodedir

import "github.com/whippetmq/whippet/internal/base/group"

// truncatedFlag is stored among a group's flags in suspects.meta, but is no suspicion: it does not restrict the replica or its node.
// It says that the replica has resumed from a log that may have lost its end, and that neither a leader has confirmed that log nor its
// own state machine has accounted for the loss.
const truncatedFlag = 1 << 7

// Truncated reports whether a group has the truncated flag.
func (s *Suspects) Truncated(id group.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.truncated[id]
}

// SetTruncated sets or clears the flag, and reports whether that changed it. The next write of the table makes it durable.
func (s *Suspects) SetTruncated(id group.ID, on bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed = s.table.truncated[id] != on
	s.table.truncated.set(id, on)
	return changed
}
