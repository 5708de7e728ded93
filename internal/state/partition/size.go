package partition

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Sizes lists the segments that count towards the topic's size limit, oldest first: those with messages that r does not delete anyway.
// It may be called from any goroutine.
func (p *Replica) Sizes(r Retention) []segment.Info {
	log, generation := p.log.Load(), p.generation.Load()
	if log == nil || r.Generation != generation {
		return nil
	}
	expired := p.cfg.Clock.Cutoff(r.Expiry)
	segs := p.retainedWith(log, generation, func(m *Manifest) []segment.Info { return m.sizes(r.Below, expired, p.horizon()) })
	if len(segs) == 0 {
		return nil
	}
	segs = segs[segmentOf(segs, r.lowest(segs, expired)):]
	return slices.DeleteFunc(segs, func(s segment.Info) bool { return s.DataBytes == 0 })
}

// Excess applies a topic's size limit to the Sizes of its partitions, and returns the Retention.Excess of each.
//
// The partition that is largest gives up its oldest segment, until the topic is within the limit. A segment that has a partition's
// newest messages, or whose deletion would leave less than 3/4 of the limit, is deleted only while the topic is above 5/4 of it.
//
// Every node computes this from its own replicas and trims the partitions that it leads. The order of segments does not depend on which
// have been deleted already, so the nodes need no agreement. Consumers are ignored: what they hold costs no other partition anything.
func Excess(limit uint64, partitions [][]segment.Info) []uint64 {
	type candidate struct {
		partition int
		rest      uint64 // size of the segment and the newer ones of its partition
		size      uint64
		end       uint64 // offset
	}
	var total uint64
	var order []candidate
	for i, segs := range partitions {
		var rest uint64
		for _, s := range slices.Backward(segs) {
			rest += uint64(s.DataBytes)
			order = append(order, candidate{i, rest, uint64(s.DataBytes), s.NextOffset})
		}
		total += rest
	}
	excess := make([]uint64, len(partitions))
	if total <= limit {
		return excess
	}
	slices.SortFunc(order, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.rest, a.rest), cmp.Compare(a.partition, b.partition))
	})
	for _, c := range order {
		costly := c.size == c.rest || total-c.size < limit-limit/4
		if total <= limit || costly && total-limit <= limit/4 {
			break
		}
		excess[c.partition] = c.end
		total -= c.size
	}
	return excess
}

// ExcessBeyond returns the Retention.Excess of a partition with its own size limit. As in Kafka, a segment is deleted only if the newer
// ones reach the limit without it.
func ExcessBeyond(limit uint64, segs []segment.Info) uint64 {
	var newer uint64
	for _, s := range slices.Backward(segs) {
		if newer > 0 && newer >= limit {
			return s.NextOffset
		}
		newer += uint64(s.DataBytes)
	}
	return 0
}

// ReportGrowth has Config.OnRetentionDue called on the primary each time that so many bytes were committed; 0 = never. It may be called
// from any goroutine.
func (p *Replica) ReportGrowth(bytes uint64) { p.reportEvery.Store(bytes) }

// countGrowth is told the size of each applied batch.
func (p *Replica) countGrowth(bytes int) {
	every := p.reportEvery.Load()
	if every == 0 || !p.leading || p.cfg.OnRetentionDue == nil {
		return
	}
	if p.unreported += uint64(bytes); p.unreported >= every {
		p.unreported = 0
		p.cfg.OnRetentionDue()
	}
}
