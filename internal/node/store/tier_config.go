package store

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// TierConfig configures tiered storage.
type TierConfig struct {
	Bucket      *tier.Bucket  // nil = the node has no object store
	Requests    int           // concurrent downloads
	ReadTimeout time.Duration // how long a read waits for the object store
	PointKeys   [][]byte      // with which recovery points may be encrypted
}

// Bucket returns the cluster's part of the object store, or nil if this node has none.
func (s *Store) Bucket() *tier.Bucket { return s.cfg.Tier.Bucket }

// SetNoObjectStore says whether this node alone lacks access to the object store, and should therefore lead as little as possible.
func (s *Store) SetNoObjectStore(lacks bool) { s.cfg.Host.SetFault(health.NoObjectStore, lacks) }
