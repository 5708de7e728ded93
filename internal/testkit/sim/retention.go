package sim

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

const (
	retainEvery = 300 * time.Millisecond
	// clocksDiffer is by how much the clocks of two nodes can be apart at the end of a run.
	clocksDiffer = 5 * time.Second
)

// retain enforces retention on the partitions that the node leads, as the store does.
func (n *node) retain() {
	n.later(retainEvery, n.retain)
	if n.paused {
		return
	}
	for t := range n.meta.Catalog().Topics() {
		n.retainTopic(t)
	}
}

func (n *node) retainTopic(t *metadata.Topic) {
	sizes := make([][]segment.Info, len(t.Partitions))
	for i, mp := range t.Partitions {
		if p := n.parts[mp.Group()]; p != nil && !p.gone && p.group != nil && !n.c.calm {
			sizes[i] = p.machine.Sizes(n.c.wanted(t, mp))
		}
	}
	// Segments are smaller than any that the metadata knows, and so is the limit.
	excess := partition.Excess(t.Config.MaxTopicSize/uint64(wire.MinSegmentSize/n.c.segment), sizes)
	for i, mp := range t.Partitions {
		p := n.parts[mp.Group()]
		if p == nil || p.gone || p.group == nil || p.cutting || !p.group.Status().Ready {
			continue
		}
		want := n.c.wanted(t, mp)
		want.Excess = excess[i]
		cut, err := p.machine.Due(want)
		if err != nil {
			n.say("retention of group %s: %v", p.id, err)
		}
		if cut != nil {
			n.cut(p, cut)
		}
	}
}

// wanted is what a partition is to keep, apart from the size limit.
func (c *cluster) wanted(t *metadata.Topic, mp metadata.Partition) partition.Retention {
	r := upkeep.RetentionConfig{Off: c.calm, KeepUnread: c.abandoned}.Policy(t, mp)
	if c.calm { // replicas are being compared, so nothing may be deleted because time passes or a consumer is abandoned
		r.Below = 0
	}
	return r
}

func (n *node) cut(p *part, cut *partition.Cut) {
	lost := ""
	if cut.Kind == partition.TrimBelow {
		lost = n.c.needed(p.id, cut)
		if e := n.c.ledger(p.id).era(cut.Generation); e != nil {
			e.trimmed = max(e.trimmed, cut.Value)
		}
	}
	p.cutting = true
	cut.Done = func(cut *partition.Cut) {
		p.cutting = false
		if cut.Err == nil && lost != "" {
			n.w.fail("group %s: %s", p.id, lost)
		}
	}
	if p.group.TrySubmit(cut) != nil {
		p.cutting = false
	}
	n.stir()
}

// needed names a consumer that has not passed what a trim takes away, and has not been away for long.
func (c *cluster) needed(id replica.GroupID, cut *partition.Cut) string {
	e := c.ledger(id).era(cut.Generation)
	for _, q := range c.consumers {
		at := q.stored[id]
		next := at.offset + 1
		if !at.there || at.unsure || at.generation != cut.Generation || q.writes == id || next >= cut.Value || next < e.trimmed {
			continue
		}
		if fresh := max(at.since, e.times[next]); c.w.now-fresh < c.abandoned-clocksDiffer {
			return fmt.Sprintf("consumer %d has read up to offset %d, and what is below %d goes", q.key, at.offset, cut.Value)
		}
	}
	return ""
}

// unpurged names a replica that still has what was to be purged.
func (c *cluster) unpurged() string {
	for t, mp := range c.present()[0].meta.Catalog().Partitions() {
		for _, n := range c.holders(mp.Group()) {
			if p := n.parts[mp.Group()]; p == nil || p.machine == nil || p.machine.Stats().Generation != t.Generation(mp) {
				return fmt.Sprintf("%v has not purged group %s", n, mp.Group())
			}
		}
	}
	return ""
}

// sealedEnd tells the metadata where segments of a partition end.
func (n *node) sealedEnd(t *metadata.Topic, mp metadata.Partition, segments uint32) (offset uint64, ok bool) {
	if leader := n.c.leader(mp.Group()); n.c.elastic != nil && leader != nil {
		n = leader // the broker asks it before the proposal
	}
	g := n.group(mp.Group())
	if g != nil && g.Err() != nil {
		return 0, true // it will never know: a client gives up in the end, and nothing is deleted
	}
	return store.SealedEnd(n.host, t, mp, segments)
}
