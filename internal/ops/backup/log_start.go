package backup

import (
	"context"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// A Kafka client can move the log start into a batch. A backup holds that batch whole, and a restore deletes its beginning again.

// noteLogStart sets p.Start if the first messages of p have been deleted. An export of kept records omits them by itself.
func (r *copying) noteLogStart(ctx context.Context, p *Partition, b wire.PartitionBounds) error {
	firstEnd := p.firstEnd
	if p.firstEnd = 0; p.Image != 0 || firstEnd < p.First+2 {
		return nil
	}
	if b.Transactional { // a poll would skip hidden offsets
		if b.Start > p.First && b.Start < firstEnd {
			p.Start = b.Start
		}
		return nil
	}
	got, err := r.client.Poll(ctx, client.PollRequest{
		Stream: client.ID(p.Stream), Topic: client.ID(p.Topic), Partition: p.ID, Strategy: wire.FromOffset(p.First), Count: 1,
	})
	if corrupt(err) {
		return nil // the batch is a gap in the backup
	} else if err != nil {
		return err
	}
	defer got.Release()
	for m := range got.Messages() {
		// A start beyond the first batch is the work of retention or compaction since that was copied.
		if m.Offset > p.First && m.Offset < firstEnd {
			p.Start = m.Offset
		}
	}
	return nil
}

// noteEmptyStart sets the offset at which a partition without messages begins. A read cannot tell one that ends at 1 from one that ends
// at 0.
func (p *Partition) noteEmptyStart(b wire.PartitionBounds, consumers []wire.Lag) {
	switch {
	case b.Transactional: // a consumer's end may include an open transaction
		p.First = max(p.First, b.Start)
	case len(consumers) > 0:
		p.First = max(p.First, consumers[0].End)
	default:
		return
	}
	p.Next = p.First
}

// restoreLogStart deletes the messages before p.Start, if the partition has been restored up to next.
func (r *restoring) restoreLogStart(ctx context.Context, p *Partition, next uint64) error {
	if p.Start <= p.First || p.Start > next {
		return nil
	}
	_, err := r.append(ctx, p, wire.RestoreMessages{Offsets: []wire.RestoredOffset{{Kind: command.RestoredLogStart, Offset: p.Start}}})
	return err
}
