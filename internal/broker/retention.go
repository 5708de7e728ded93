package broker

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/loglimit"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/wire"
)

// cutRetry is the pause before a cut that failed is tried again.
const cutRetry = time.Second

// retention has partitions that this node leads cut off what the catalog says is to go. One goroutine looks at them: at all
// now and then, at one of them when its topic changed, when it sealed a segment and when it begins to be led here. A cut is
// submitted by a goroutine of its own, since it may wait for a quorum.
type retention struct {
	failed *loglimit.Limit
	wake   chan struct{} // capacity 1

	mu  sync.Mutex
	due []*Partition
}

// look has a partition looked at. It does not block.
func (r *retention) look(part *Partition) {
	r.mu.Lock()
	r.due = append(r.due, part)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *retention) take() []*Partition {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := r.due
	r.due = nil
	return due
}

func (p *Partitions) retain() {
	defer p.wg.Done()
	all := time.NewTicker(p.cfg.Retention.Interval)
	defer all.Stop()
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-all.C:
			p.each(p.cutDue)
		case <-p.retention.wake:
			for _, part := range p.retention.take() {
				p.cutDue(part)
			}
		}
	}
}

// cutDue takes the next step of a partition's retention. When it is done the partition is looked at again.
func (p *Partitions) cutDue(part *Partition) {
	if !part.running() || !part.group.Status().Ready || part.cutting.Load() {
		return
	}
	want, ok := p.wanted(part)
	if !ok {
		return
	}
	cut, err := part.machine.Due(want)
	if err != nil {
		p.retention.failed.Log(p.cfg.Logger.Warn, "retention of a partition failed",
			"stream", part.Stream, "topic", part.Topic, "partition", part.ID, "error", err)
	}
	if cut == nil {
		return
	}
	part.cutting.Store(true)
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.spawn(func() {
		if p.cut(part, cut) != nil {
			select {
			case <-time.After(cutRetry):
			case <-p.ctx.Done():
				return
			}
		}
		part.cutting.Store(false)
		p.retention.look(part)
	})
}

// cut waits for the outcome.
func (p *Partitions) cut(part *Partition, cut *partition.Cut) error {
	done := make(chan struct{})
	cut.Done = func(*partition.Cut) { close(done) }
	ctx, cancel := context.WithTimeout(p.ctx, commitWait)
	defer cancel()
	if err := part.group.Submit(ctx, cut); err != nil {
		return err
	}
	select {
	case <-done:
		return cut.Err
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
}

// wanted is what the catalog asks of a partition; false = it was deleted.
func (p *Partitions) wanted(part *Partition) (partition.Retention, bool) {
	s := p.cfg.Metadata.Catalog().StreamByID(part.Stream)
	if s == nil {
		return partition.Retention{}, false
	}
	t := s.TopicByID(part.Topic)
	if t == nil {
		return partition.Retention{}, false
	}
	mp, ok := t.Partition(part.ID)
	if !ok || mp.Created != part.created {
		return partition.Retention{}, false
	}
	r := partition.Retention{
		Generation: t.Generation(mp), Below: mp.Frontier, Expiry: math.MaxUint64,
		Bytes: math.MaxUint64, Abandoned: uint64(p.cfg.Retention.KeepUnread.Microseconds()),
	}
	if !p.cfg.Retention.Off {
		r.Expiry, r.Bytes = t.Config.MessageExpiry, t.Config.MaxTopicSize/uint64(len(t.Partitions))
	}
	return r, true
}

// afterCuts has a purge or a deletion of segments answered when this node shows its effect, so that no later send is purged and
// the next statistics are right. When that takes too long the outcome is unknown to the client (57), who asks again.
func (b *Broker) afterCuts(op wire.Operation, body []byte, answer func(metadata.Result)) func(metadata.Result) {
	return func(res metadata.Result) {
		if res.Err != nil || !b.spawn(func() {
			ctx, cancel := context.WithTimeout(b.ctx, commitWait)
			defer cancel()
			if !b.cutAway(ctx, op, body, res.Index) {
				res.Err = wire.ErrTransientNotCommitted
			}
			answer(res)
		}) {
			answer(res)
		}
	}
}

// cutAway waits until nothing is left to do of the operation at an index of the metadata.
func (b *Broker) cutAway(ctx context.Context, op wire.Operation, body []byte, index uint64) bool {
	if b.cfg.MetadataGroup.WaitApplied(ctx, index) != nil {
		return false
	}
	cat := b.cfg.Metadata.Catalog()
	if op == wire.OpDeleteSegments {
		t, mp, ok := truncated(cat, body)
		return !ok || b.cfg.Partitions.cutDone(ctx, t, mp) // it may have been deleted since
	}
	for t, mp := range cat.Partitions() {
		if t.Purged == index && !b.cfg.Partitions.cutDone(ctx, t, mp) {
			return false
		}
	}
	return true
}

// cutDone waits until a partition is on this node as it was asked to be, as far as no consumer is in the way.
func (p *Partitions) cutDone(ctx context.Context, t *metadata.Topic, mp metadata.Partition) bool {
	part := p.get(t, mp)
	if part == nil {
		return true // deleted since
	}
	if !part.wait(ctx, commitWait) {
		return false
	}
	for {
		want, ok := p.wanted(part)
		if !ok {
			return true
		}
		want.Expiry, want.Bytes = math.MaxUint64, math.MaxUint64
		applied := part.group.Status().Applied
		if cut, err := part.machine.Due(want); cut == nil {
			return err == nil
		}
		if part.group.WaitApplied(ctx, applied+1) != nil {
			return false
		}
	}
}

// purged waits until the replica has applied the purge that the catalog asks of it, which another node may have answered already.
// Offsets begin anew with it: a consumer that is served what it takes away would skip as many of the messages after it.
func (t *target) purged(ctx context.Context) bool {
	want := t.topic.Generation(metadata.Partition{Created: t.part.created})
	if t.part.machine.Generation() >= want {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	for next := t.part.group.Status().Applied + 1; t.part.machine.Generation() < want; next++ {
		if t.part.group.WaitApplied(ctx, next) != nil {
			return false
		}
	}
	return true
}

// knowsSegments reports whether the replica in which a deletion of segments counts them has all that are committed; it waits for that.
func (b *Broker) knowsSegments(ctx context.Context, body []byte) bool {
	t, mp, ok := truncated(b.cfg.Metadata.Catalog(), body)
	if !ok {
		return true // the metadata says what is wrong
	}
	part := b.cfg.Partitions.get(t, mp)
	// On a full disk those that it has will have to do: it gets no more until some go.
	return part == nil || part.wait(ctx, followWait) && (part.group.Status().DiskFull || b.committed(ctx, part))
}

// truncated is the partition that a deletion of segments names.
func truncated(cat *metadata.Catalog, body []byte) (t *metadata.Topic, mp metadata.Partition, ok bool) {
	var q wire.DeleteSegments
	if q.Decode(body) != nil {
		return nil, mp, false
	}
	if _, t = cat.Topic(q.Stream, q.Topic); t != nil {
		mp, ok = t.Partition(q.PartitionID)
	}
	return t, mp, ok
}

// holders answers 9004.
func (c *Conn) holders(bound *binding, m *wire.GetHolders) (wire.Reply, error) {
	t, err := c.readableTopic(bound, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	var out wire.Holders
	for _, mp := range t.Partitions {
		part := c.b.cfg.Partitions.get(t, mp)
		if !part.running() {
			continue
		}
		want, ok := c.b.cfg.Partitions.wanted(part)
		if !ok {
			continue
		}
		for _, h := range part.machine.Holders(want) {
			out.Holders = append(out.Holders, wire.Holder{PartitionID: mp.ID, Kind: h.Kind, ID: h.Key, Offset: h.Offset, Bytes: h.Bytes})
		}
	}
	return &out, nil
}
