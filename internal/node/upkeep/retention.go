package store

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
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
	r.SealAt, r.SealAge = cmp.Or(t.ReducedSegmentSize(), t.TieredSealSize()), t.Kafka.SealAge()
	if !c.Off && t.Kafka.Deletes() {
		r.Expiry, r.SealAt = t.Config.MessageExpiry, t.SealSize()
	}
	return r
}

// sizeLimits returns the limits of a topic and of each of its partitions.
func (c RetentionConfig) sizeLimits(t *metadata.Topic) (topic, each uint64) {
	if c.Off || !t.Kafka.Deletes() {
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

// planRetention returns the plan of each running partition of a topic, and the number of segments that it measured. If this node leads
// one of them, it takes the sizes of partitions on other nodes into account, and tells their primaries when they have to shrink.
//
// An unknown size counts as 0, so it never causes a deletion. Remote sizes are not cached: they may have expired or been purged since.
func (s *Store) planRetention(t *metadata.Topic) (plans []retentionPlan, segments int) {
	sizes := make([][]segment.Info, len(t.Partitions))
	var elsewhere []Key
	leads, grown := false, false
	for _, mp := range t.Partitions {
		if part := s.Local(KeyOf(t, mp)); part == nil {
			elsewhere = append(elsewhere, KeyOf(t, mp))
		} else if part.Running() {
			plan := retentionPlan{part, part.retentionPolicy(t, 0), part.raft.Status().Applied}
			plans, sizes[mp.ID] = append(plans, plan), part.machine.Sizes(plan.want)
			if part.Leadership().Ready {
				leads, grown, part.measured = true, grown || part.measured != plan.applied, plan.applied
			}
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, SyncWait)
	defer cancel()
	remote := s.remote()
	if limit, _ := s.cfg.Retention.sizeLimits(t); !leads || limit == wire.Unlimited || remote == nil {
		elsewhere = nil
	}
	if len(elsewhere) > 0 {
		for i, segs := range remote.Sizes(ctx, elsewhere) {
			sizes[elsewhere[i].ID] = segs
		}
	}
	excess := s.Excess(t, sizes)
	for i := range plans {
		plans[i].want = plans[i].part.retentionPolicy(t, excess[plans[i].part.ID])
	}
	// Only growth is passed on. Otherwise two nodes whose deletions are blocked by consumers would wake each other forever.
	if elsewhere = slices.DeleteFunc(elsewhere, func(k Key) bool { return excess[k.ID] == 0 }); grown && len(elsewhere) > 0 {
		remote.CheckRetention(ctx, elsewhere)
	}
	for _, segs := range sizes {
		segments += max(1, len(segs))
	}
	return plans, segments
}

// Excess returns, by partition, the offset below which the size limits of a topic delete, given the [Partition.Sizes] of its partitions.
func (s *Store) Excess(t *metadata.Topic, sizes [][]segment.Info) []uint64 {
	topic, each := s.cfg.Retention.sizeLimits(t)
	return excessOf(topic, each, sizes)
}

func excessOf(topic, each uint64, sizes [][]segment.Info) []uint64 {
	excess := partition.Excess(topic, sizes)
	for i := range excess {
		excess[i] = max(excess[i], partition.ExcessBeyond(each, sizes[i]))
	}
	return excess
}

// Sizes returns the segments that count towards the size limits of t, the partition's topic. It returns none if there is no limit.
func (p *Partition) Sizes(t *metadata.Topic) []segment.Info {
	c := p.store.cfg.Retention
	if topic, each := c.sizeLimits(t); topic == wire.Unlimited && each == wire.Unlimited {
		return nil
	}
	return p.machine.Sizes(p.retentionPolicy(t, 0))
}

// Holders returns the consumers that keep retention from deleting messages, given the partition's topic and its [Store.Excess].
func (p *Partition) Holders(t *metadata.Topic, excess uint64) (holders []wire.Holder) {
	for _, h := range p.machine.Holders(p.retentionPolicy(t, excess)) {
		holders = append(holders, wire.Holder{PartitionID: p.ID, Kind: h.Kind, ID: h.Key, Offset: h.Offset, Bytes: h.Bytes})
	}
	return holders
}

// AwaitCut waits until no requested purge or segment deletion is due. One that a consumer blocks is not due.
func (p *Partition) AwaitCut(ctx context.Context) bool {
	for p.AwaitStart(ctx, CommitWait) && p.Serves() {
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
			break
		}
	}
	return false
}

// AwaitPurge waits until the replica has applied the last purge of t, which another node may already have acknowledged.
// Offsets restart after a purge, so a consumer that read purged messages would skip as many new ones.
func (p *Partition) AwaitPurge(ctx context.Context, t *metadata.Topic) bool {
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
	offset = g.Log().SealedEnd(int(n)) // before the manifest is read: the log hides offloaded segments only later
	if machine, ok := g.Machine().(*partition.Replica); ok && machine.Image() == nil && (t.Tiered() || machine.Manifest() != nil) {
		tiers, err := machine.Tiers()
		if err != nil || tiers.Manifest.Generation != t.Generation(mp) {
			return 0, false
		}
		// A replica that lacks segments cannot count them.
		return tiers.SealedEnd(int(n)), int(n) <= len(tiers.Manifest.Objects) || tiers.Missing() == 0
	}
	return offset, true
}

// SealedEnd is the function of that name, after the replica has caught up.
func (p *Partition) SealedEnd(ctx context.Context, t *metadata.Topic, n uint32) (metadata.SealedEnd, error) {
	if p.syncSegments(ctx) {
		if offset, ok := SealedEnd(p.store.cfg.Host, t, t.Partitions[p.ID], n); ok {
			return metadata.SealedEnd{Created: p.Created, Purged: t.Purged, Offset: offset}, nil
		}
	}
	return metadata.SealedEnd{}, wire.ErrTransientNotAccepted
}

// syncSegments waits until the replica has all committed segments. With a full disk it cannot catch up before something is deleted.
func (p *Partition) syncSegments(ctx context.Context) bool {
	return p.AwaitStart(ctx, SyncWait) && p.Serves() && (p.DiskFull() || p.Sync(ctx))
}

// prepareTruncation has the primary resolve a segment deletion, since a follower may be unable to catch up before it. Otherwise it
// readies the local replica, which SealedEnd will consult.
func (s *Store) prepareTruncation(ctx context.Context, cmd *metadata.Command) bool {
	k, segments, exists := Truncation(s.Catalog(), cmd.Body)
	if !exists {
		return true // the metadata reports it
	}
	part := s.Local(k)
	if remote := s.remote(); remote != nil && (part == nil || !part.Sole() && (!part.Running() || part.Follows())) {
		ctx, cancel := context.WithTimeout(ctx, SyncWait)
		defer cancel()
		if end, err := remote.SealedEnd(ctx, k, segments); err == nil {
			cmd.SealedEnd = &end
			return true
		}
	}
	return part != nil && (part.Sole() || part.syncSegments(ctx))
}

// Truncation returns the partition and the number of segments that the body of a segment deletion names.
func Truncation(cat *metadata.Catalog, body []byte) (k Key, segments uint32, exists bool) {
	var q wire.DeleteSegments
	if q.Decode(body) != nil {
		return k, 0, false
	}
	if _, t := cat.Topic(q.Stream, q.Topic); t != nil {
		if mp, ok := t.Partition(q.PartitionID); ok {
			return KeyOf(t, mp), q.SegmentsCount, true
		}
	}
	return k, 0, false
}
