package store

import "github.com/whippetmq/whippet/internal/base/health"

// Condition returns the faults of this node, or those that a peer has reported lately.
func (s *Store) Condition(node uint64) health.Condition { return s.cfg.Host.Condition(node) }
