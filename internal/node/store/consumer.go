package store

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Consumer is a single consumer, an external group or a group member on one partition.
type Consumer struct {
	Key  Key
	Part *Partition // nil = this node has no replica; only package route can serve the consumer then
	Kind wire.ConsumerKind
	// Owns means that the partition is assigned to the member. Polls is false while it is being revoked.
	Owns, Polls bool
	// Delivered, if set, counts the results of polls.
	Delivered *metrics.Traffic

	topic      *metadata.Topic
	key        uint32 // of the committed offset
	name       string // of a named single consumer or external group; points into the request
	client     wire.U128
	membership *metadata.Member // nil = the client is not a member
	missing    wire.ErrorCode   // set if the consumer group does not exist
}

// Consumer resolves a consumer in t, the partition's topic. client is the one whose group membership applies. The partition need not run.
func (p *Partition) Consumer(t *metadata.Topic, who wire.Consumer, client wire.U128) Consumer {
	return NewConsumer(p.Key, p, t, who, client)
}

// NewConsumer is [Partition.Consumer] for a partition whose local replica may be nil.
func NewConsumer(k Key, local *Partition, t *metadata.Topic, who wire.Consumer, client wire.U128) Consumer {
	c := Consumer{Key: k, Part: local, Kind: who.Kind, topic: t, client: client}
	if who.Kind != wire.ConsumerGroup {
		c.key, _ = who.OffsetKey()
		c.name, _ = who.ID.Text()
	} else if g := t.Group(who.ID); g != nil {
		c.key, c.membership = g.ID, g.Member(client)
		c.Owns, c.Polls = c.membership.Owns(k.ID)
	} else if _, named := who.ID.Text(); named {
		c.missing = wire.ErrConsumerGroupNameNotFound
	} else {
		c.missing = wire.ErrConsumerGroupIdNotFound
	}
	return c
}

// CheckOwner refuses a change of a group's offset unless the group exists, and the client is the member that owns the partition.
func (c *Consumer) CheckOwner() error {
	switch {
	case c.missing != 0:
		return c.missing
	case c.Kind == wire.ConsumerGroup && !c.Owns:
		return wire.ErrConsumerGroupPartitionNotOwned
	}
	return nil
}

// externalKey returns the key and the name under which the offset of an external group is stored. It requires a replica that has started.
//
// In Iggy an external group is also a consumer group of the topic, whose name and id denote one offset. That offset is stored under the
// name, which is the same in every cluster. But an external group needs no consumer group here, so the id may have had an offset before the
// consumer group was created. That one stays in place.
func (p *Partition) externalKey(t *metadata.Topic, key uint32, name string) (uint32, string) {
	asked := wire.ID(key)
	if name != "" {
		asked = wire.Name(name)
	}
	g := t.Group(asked)
	if g == nil {
		return key, name
	}
	hash, _ := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.Name(g.Name)}.OffsetKey()
	_, underName := p.machine.StoredOffset(wire.ConsumerExternalGroup, hash)
	_, underID := p.machine.StoredOffset(wire.ConsumerExternalGroup, g.ID)
	if underID && (name == "" || !underName) {
		return g.ID, ""
	}
	return hash, g.Name
}

// collides reports whether the consumer's offset belongs to one with another name. It requires a replica that has started.
func (c *Consumer) collides() bool {
	if c.name == "" {
		return false
	}
	owner := c.Part.machine.ConsumerName(c.Kind, c.key)
	return owner != "" && owner != c.name
}

// Generation returns the member's owner generation; 0 if it is no member or does not own the partition.
func (c *Consumer) Generation() uint64 {
	if !c.Owns {
		return 0
	}
	return c.topic.Group(wire.ID(c.key)).OwnerGeneration(c.membership, c.Key.ID)
}

// EndAt returns the end that the consumer has seen at an offset.
func (c *Consumer) EndAt(next uint64) End {
	return End{Key: c.Key, Part: c.Part, next: next, topic: c.topic, member: c.membership, group: c.key}
}

// beginTurn starts a member's operation on the primary. It returns nil if the member has lost the partition, or has lost and regained it
// since the owner generation that the request names.
func (c *Consumer) beginTurn(from Origin, poll bool) *partition.Turn {
	return c.Part.machine.Begin(c.key, c.client, func() bool {
		g := c.currentGroup()
		if g == nil {
			return false
		}
		m := g.Member(c.client)
		owns, polls := m.Owns(c.Part.ID)
		return (polls || owns && !poll) && (from.OwnerGeneration == 0 || from.OwnerGeneration == g.OwnerGeneration(m, c.Part.ID))
	})
}

// currentGroup returns the consumer group from the latest catalog, or nil if the group or the partition has been deleted.
func (c *Consumer) currentGroup() *metadata.Group {
	if t, _, exists := c.Part.find(c.Part.store.Catalog()); exists {
		return t.Group(wire.ID(c.key))
	}
	return nil
}

// ownersKnown reports whether this node has all the metadata on which an earlier primary can have acted.
func (p *Partition) ownersKnown() bool {
	return p.store.meta.Sole() || p.ownersTerm.Load() == p.Leadership().Term
}

// awaitOwners waits for ownersKnown, once per term. A node that has just started can be elected before its metadata has caught up.
// It would then serve a member that has lost the partition, and let it overwrite the new owner's offset.
func (p *Partition) awaitOwners(ctx context.Context) bool {
	if p.ownersKnown() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, SyncWait)
	defer cancel()
	p.AwaitLeadership(ctx)
	return p.store.syncOwners(ctx, p)
}

// syncOwners brings the metadata up to date, and records that in those of parts for which this node is the ready leader.
func (s *Store) syncOwners(ctx context.Context, parts ...*Partition) bool {
	before := make([]Leadership, len(parts)) // read first: until this node is ready, the previous primary may still serve
	for i, part := range parts {
		before[i] = part.Leadership()
	}
	if !s.SyncMetadata(ctx) {
		return false
	}
	for i, part := range parts {
		if before[i].Ready {
			part.machine.CaughtUp()
			part.ownersTerm.Store(before[i].Term)
		}
	}
	return true
}

// SyncNewOwners runs syncOwners for the partitions that this node has begun to lead, and reports whether there were any. This is not left
// to the first poll: a member that joins until then may have been served by the previous primary, so a revocation waits for its commit.
func (s *Store) SyncNewOwners(ctx context.Context) bool {
	if s.meta.Sole() { // see ownersKnown
		return false
	}
	parts := slices.DeleteFunc(s.Running(), func(part *Partition) bool { return part.Follows() || part.ownersKnown() })
	if len(parts) > 0 {
		ctx, cancel := context.WithTimeout(ctx, SyncWait)
		defer cancel()
		s.syncOwners(ctx, parts...)
	}
	return len(parts) > 0
}
