package nodedir

import "github.com/whippetmq/whippet/internal/base/group"

// The caching mark says that a replica may have acknowledged writes that it has not flushed. It alone decides what the loss of the page
// cache means for that replica: a topic's config says nothing of the writes that preceded its last change.
//
// The replica stores the mark before it acknowledges such a write, and removes it only after it has flushed all of them.

// Caching reports whether a group has the caching mark.
func (s *Suspects) Caching(id group.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.caching[id]
}

// SetCaching sets or removes the caching mark. Save makes that durable.
func (s *Suspects) SetCaching(id group.ID, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.caching.set(id, on)
}

// LoseUnflushed records that a group's unflushed writes may be gone. Save makes that durable.
func (s *Suspects) LoseUnflushed(id group.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.loseUnflushed(id)
	s.raised++
}

func (t *suspectTable) loseUnflushed(id group.ID) {
	if t.caching[id] {
		t.groups[id] = t.of(id) | TailLost
	} else {
		t.torn.set(id, true)
	}
}
