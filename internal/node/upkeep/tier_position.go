package upkeep

import (
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// TierPosition returns what a recovery point keeps of the partition, without the offsets of Kafka groups and queues. It does no I/O, and
// returns false unless this node is the primary.
func (p Partition) TierPosition() (tier.Position, bool) {
	plan, leads := p.planTiering()
	if !leads {
		return tier.Position{}, false
	}
	at := tier.Position{Floor: plan.Floor(), UploadedEnd: plan.UploadedEnd(), Next: plan.Next, Time: p.s.cfg.Clock.Now()}
	for _, kind := range [...]wire.ConsumerKind{wire.ConsumerSingle, wire.ConsumerGroup, wire.ConsumerExternalGroup} {
		for _, id := range p.Machine().Consumers(kind) {
			if offset, stored := p.Machine().StoredOffset(kind, id); stored {
				at.Offsets = append(at.Offsets, wire.RestoredOffset{Kind: kind, ID: id, Offset: offset, Name: p.Machine().ConsumerName(kind, id)})
			}
		}
	}
	return at, p.Machine().Generation() == at.Floor.Generation
}
