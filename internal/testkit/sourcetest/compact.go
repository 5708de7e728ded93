package sourcetest

import (
	"time"

	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// Compact is a pass of Kafka's log cleaner up to the last stable offset. It removes aborted and superseded records. The first pass that
// keeps a tombstone gives its batch a delete horizon, deleteRetention from now, and a pass from that time on removes the tombstone. The
// last batch of the pass and of each producer stays, even if it is empty.
func (p *Partition) Compact(deleteRetention time.Duration) {
	p.s.change(func() {
		stable, newest, lastOfProducer := p.stable(), map[string]int64{}, map[int64]*batch{}
		for _, r := range committedRecords(p.batches, 0, stable) {
			newest[r.Key] = r.Offset
		}
		for _, b := range p.batches {
			if b.ProducerID >= 0 && !b.isMarker() {
				lastOfProducer[b.ProducerID] = b
			}
		}
		var kept []*batch
		for _, b := range p.batches {
			if b.next() > stable || b.isMarker() {
				kept = append(kept, b)
			} else if c := b.clean(newest, deleteRetention); len(c.records) > 0 || b.next() == stable || lastOfProducer[b.ProducerID] == b {
				kept = append(kept, c)
			}
		}
		p.batches = kept
	})
}

// clean returns a copy of the batch with the surviving records. newest has the last offset of each key.
func (b *batch) clean(newest map[string]int64, deleteRetention time.Duration) *batch {
	cleaned, now, hasHorizon := &batch{RecordBatch: b.RecordBatch, txn: b.txn}, time.Now(), b.Attributes&recordtest.DeleteHorizon != 0
	for _, r := range b.records {
		expired := r.Value == nil && hasHorizon && now.UnixMilli() >= b.FirstTimestamp
		if expired || !b.isCommitted() || r.Key == nil || newest[string(r.Key)] != b.FirstOffset+int64(r.OffsetDelta) {
			continue
		}
		if cleaned.records = append(cleaned.records, r); r.Value == nil && !hasHorizon {
			cleaned.Attributes, cleaned.FirstTimestamp = b.Attributes|recordtest.DeleteHorizon, now.Add(deleteRetention).UnixMilli()
		}
	}
	for i := range cleaned.records {
		r := &cleaned.records[i]
		r.TimestampDelta, r.TimestampDelta64 = 0, r.TimestampDelta64+b.FirstTimestamp-cleaned.FirstTimestamp
	}
	if len(cleaned.records) == 0 {
		cleaned.Attributes, cleaned.FirstTimestamp = b.Attributes&^recordtest.DeleteHorizon, -1
	}
	return cleaned.encode()
}
