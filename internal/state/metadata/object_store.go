package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// maxClaims is how many of its claims a cluster remembers. One that is written so late that it is forgotten counts as foreign.
const maxClaims = 256

// ObjectStore is what the catalog knows of the store of tiered topics.
type ObjectStore struct {
	// ID names the marker that all nodes have read; 0 = none yet.
	ID uint64
	// Claims are the random tokens with which this cluster has claimed the store, oldest first. The list is shared.
	Claims []uint64
}

// ObjectStore returns the state of the object store.
func (c *Catalog) ObjectStore() ObjectStore { return c.objectStore }

// StoreIdentity returns the prefix and the marker of the cluster's objects.
func (c *Catalog) StoreIdentity() tier.Identity {
	return tier.Identity{Cluster: c.KafkaClusterID(), Store: c.objectStore.ID}
}

// UsesObjectStore reports whether the cluster has a store and a tiered topic. With a store it may walk all topics.
func (c *Catalog) UsesObjectStore() bool {
	if c.objectStore.ID != 0 {
		for t := range c.Topics() {
			if t.Tiered() {
				return true
			}
		}
	}
	return false
}

func (s ObjectStore) append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint64(dst, s.ID), uint32(len(s.Claims)))
	for _, token := range s.Claims {
		dst = le.AppendUint64(dst, token)
	}
	return dst
}

func (r *reader) objectStore() ObjectStore {
	s := ObjectStore{ID: r.U64()}
	for range r.count(8) {
		s.Claims = append(s.Claims, r.U64())
	}
	return s
}

// SetStore is the body of [OpSetStore].
type SetStore struct{ ID uint64 }

// Append encodes the body of the command.
func (o *SetStore) Append(dst []byte) []byte { return o.append(dst) }

func (o *SetStore) append(dst []byte) []byte { return le.AppendUint64(dst, o.ID) }
func (o *SetStore) decode(r *reader)         { o.ID = r.U64() }

func (o *SetStore) apply(c *change) wire.ErrorCode {
	c.catalog.objectStore.ID, c.changed = o.ID, true
	return 0
}

// ClaimStore is the body of [OpClaimStore].
type ClaimStore struct{ Token uint64 }

// Append encodes the body of the command.
func (o *ClaimStore) Append(dst []byte) []byte { return o.append(dst) }

func (o *ClaimStore) append(dst []byte) []byte { return le.AppendUint64(dst, o.Token) }
func (o *ClaimStore) decode(r *reader)         { o.Token = r.U64() }

func (o *ClaimStore) apply(c *change) wire.ErrorCode {
	claims := append(slices.Clip(c.catalog.objectStore.Claims), o.Token)
	c.catalog.objectStore.Claims, c.changed = claims[max(0, len(claims)-maxClaims):], true
	return 0
}
