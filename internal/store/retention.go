package store

import (
	"context"
	"math"
	"time"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/segment"
	"github.com/whippetmq/whippet/wire"
)

// RetentionConfig configures the deletion of messages that exceed their topic's limits.
type RetentionConfig struct {
	Off        bool          // ignore age and size limits; purges and segment deletions still run
	Interval   time.Duration // the longest time between two checks of a partition; 0 = 1 minute
	KeepUnread time.Duration // how long unread messages are kept for an inactive consumer
}

// requested returns what purges and segment deletions require of a partition.
func (c RetentionConfig) requested(t *metadata.Topic, mp metadata.Partition) partition.Retention {
	return partition.Retention{
		Generation: t.Generation(mp), Below: mp.Frontier, Expiry: math.MaxUint64, Abandoned: uint64(c.KeepUnread.Microseconds()),
	}
}

// Policy returns what a partition is to keep, apart from the size limits, which depend on the sizes of segments.
func (c RetentionConfig) Policy(t *metadata.Topic, mp metadata.Partition) partition.Retention {
	r := c.requested(t, mp)
	if !c.Off {
		r.Expiry, r.SealAt = t.Config.MessageExpiry, t.SealSize()
	}
	return r
}

// sizeLimits returns the limits of a topic and of each of its partitions.
func (c RetentionConfig) sizeLimits(t *metadata.Topic) (topic, each uint64) {
	if c.Off {
		return wire.Unlimited, wire.Unlimited
	}
	return t.Config.MaxTopicSize, t.Kafka.PartitionSizeLimit()
}

// retentionPlan is what a partition is to keep.
type retentionPlan struct {
	part    *Partition
	want    partition.Retention
	applied uint64 // index before the partition was measured
}

// planRetention returns the plan of each running partition of a topic, and the number of segments that it measured.
func (s *Store) planRetention(t *metadata.Topic) (plans []retentionPlan, segments int) {
	var sizes [][]segment.Info
	for _, mp := range t.Partitions {
		if part := s.Partition(t, mp); part != nil && part.Running() {
			plan := retentionPlan{part, s.cfg.Retention.Policy(t, mp), part.raft.Status().Applied}
			segs := part.machine.Sizes(plan.want)
			plans, sizes, segments = append(plans, plan), append(sizes, segs), segments+max(1, len(segs))
		}
	}
	topic, each := s.cfg.Retention.sizeLimits(t)
	for i, excess := range partition.Excess(topic, sizes) {
		plans[i].want.Excess = max(excess, partition.ExcessBeyond(each, sizes[i]))
	}
	return plans, segments
}

// Holders returns the consumers that keep retention from deleting messages of a topic.
func (s *Store) Holders(t *metadata.Topic) (holders []wire.Holder) {
	plans, _ := s.planRetention(t)
	for _, plan := range plans {
		for _, h := range plan.part.machine.Holders(plan.want) {
			holders = append(holders, wire.Holder{PartitionID: plan.part.ID, Kind: h.Kind, ID: h.Key, Offset: h.Offset, Bytes: h.Bytes})
		}
	}
	return holders
}

// AwaitCut waits until the local replicas show the effect of the purge or segment deletion at a metadata index.
func (s *Store) AwaitCut(ctx context.Context, op wire.Operation, body []byte, index uint64) bool {
	if !s.meta.AwaitApplied(ctx, index) {
		return false
	}
	if op == wire.OpDeleteSegments {
		part := s.truncatedPartition(body)
		return part == nil || part.awaitCut(ctx)
	}
	for t, mp := range s.Catalog().Partitions() {
		if t.Purged != index {
			continue
		}
		if part := s.Partition(t, mp); part != nil && !part.awaitCut(ctx) {
			return false
		}
	}
	return true
}

// awaitCut waits until no requested cut is due. One that a consumer blocks is not due.
func (p *Partition) awaitCut(ctx context.Context) bool {
	if !p.AwaitStart(ctx, CommitWait) {
		return false
	}
	for {
		t, mp, exists := p.find(p.store.Catalog())
		if !exists {
			return true
		}
		applied := p.raft.Status().Applied
		if cut, err := p.machine.Due(p.store.cfg.Retention.requested(t, mp)); cut == nil {
			return err == nil
		}
		p.store.retention.schedule(p) // a repeated request does not change the catalog; a remote primary notices within watchInterval
		if !p.AwaitApplied(ctx, applied+1) {
			return false
		}
	}
}

// awaitPurge waits until the replica has applied the last purge of t, which another node may already have acknowledged.
// Offsets restart after a purge, so a consumer that read purged messages would skip as many new ones.
func (p *Partition) awaitPurge(ctx context.Context, t *metadata.Topic) bool {
	want := t.Generation(metadata.Partition{Created: p.Created})
	if p.machine.Generation() >= want {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, SyncWait)
	defer cancel()
	for next := p.raft.Status().Applied + 1; p.machine.Generation() < want; next++ {
		if !p.AwaitApplied(ctx, next) {
			return false
		}
	}
	return true
}

// SealedEnd returns the offset at which the first n sealed segments of a local replica end. The metadata leader resolves segment
// deletions with it.
func SealedEnd(host *replica.Host, t *metadata.Topic, mp metadata.Partition, n uint32) (offset uint64, ok bool) {
	g := host.Group(mp.Group())
	if g == nil || g.Log().Extent().Generation != t.Generation(mp) {
		return 0, false
	}
	return g.Log().SealedEnd(int(n)), true
}

// syncSegments waits until the replica that SealedEnd will consult for a segment deletion has all committed segments.
// With a full disk it cannot catch up before something is deleted.
func (s *Store) syncSegments(ctx context.Context, body []byte) bool {
	part := s.truncatedPartition(body)
	return part == nil || part.Sole() || part.AwaitStart(ctx, SyncWait) && (part.DiskFull() || part.Sync(ctx))
}

// truncatedPartition returns the partition that a segment deletion names, or nil.
func (s *Store) truncatedPartition(body []byte) *Partition {
	var q wire.DeleteSegments
	if q.Decode(body) != nil {
		return nil
	}
	if _, t := s.Catalog().Topic(q.Stream, q.Topic); t != nil {
		if mp, ok := t.Partition(q.PartitionID); ok {
			return s.Partition(t, mp)
		}
	}
	return nil
}
