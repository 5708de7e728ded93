package partition

import (
	"cmp"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// ProducerState is what a partition remembers of a Kafka producer, or of any transactional one.
type ProducerState struct {
	txn.Producer

	LastSequence  int32 // of its last message in this epoch; -1 = none is remembered
	LastTimestamp int64 // append time of its last batch, ms; -1 = none is remembered
	FirstOffset   int64 // of its open transaction; -1 = it has none with batches here
}

// DescribeProducers is a replica.Request that writes no entry. It lets the producer table stay without a lock.
type DescribeProducers struct {
	// Done is called exactly once, on the shard's goroutine. It must not block.
	Done func(*DescribeProducers)

	Err       error           // result; see StatusOf
	Producers []ProducerState // result, ascending by id
}

// Size is what the request counts for (replica.Request).
func (d *DescribeProducers) Size() int { return cutSize }

// Proposed is never called (replica.Request).
func (d *DescribeProducers) Proposed() {}

// Fail ends the request without a result (replica.Request).
func (d *DescribeProducers) Fail(err error) {
	d.Err = err
	d.Done(d)
}

func (p *Replica) describeProducers(d *DescribeProducers) {
	if !p.leading {
		d.Fail(replica.ErrNotAdmitted)
		return
	}
	states := map[int64]ProducerState{}
	if p.state.producers != nil {
		for e := p.state.table(record.Kafka).byUse.Front(); e != nil; e = e.Next() {
			r := e.Value.(*producerRow)
			last := r.committed[len(r.committed)-1]
			producer := txn.Producer{ID: int64(r.id), Epoch: int16(last.epoch)}
			states[producer.ID] = ProducerState{producer, int32((last.first + last.count - 1) & sequenceMask), int64(r.used / 1000), -1}
		}
	}
	if t := p.state.transactions; t != nil {
		for id, r := range t.rows {
			s, known := states[id]
			switch {
			case !known && !r.batches:
				continue // it has no batch here, or has expired
			case !known:
				s = ProducerState{txn.Producer{ID: id, Epoch: r.epoch}, -1, -1, -1}
			case r.epoch > s.Epoch:
				s.Epoch, s.LastSequence = r.epoch, -1
			}
			if r.batches {
				s.FirstOffset = int64(r.first)
			}
			states[id] = s
		}
	}
	d.Producers = slices.SortedFunc(maps.Values(states), func(a, b ProducerState) int { return cmp.Compare(a.ID, b.ID) })
	d.Done(d)
}
