package store

// StartsEnded reports whether every replica that a current catalog has assigned to this node has started, or has failed to.
func (s *Store) StartsEnded() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, part := range s.parts {
		if !part.startEnded() {
			return false
		}
	}
	for _, c := range s.coordinators {
		if !c.startEnded() {
			return false
		}
	}
	return s.reconciled != nil
}
