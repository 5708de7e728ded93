package convert

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
)

// ErrSkipRest, from the visitor of [EachBatch], ends it without an error.
var ErrSkipRest = errors.New("skip the remaining batches")

// EachBatch visits the whole batches of a read_committed response that end after an offset. visible is false for markers and for aborted
// and empty batches. An error, also of visit, is returned with the offset of its batch.
func EachBatch(p *kmsg.FetchResponseTopicPartition, from uint64, visit func(b recordbatch.Batch, visible bool) error) error {
	aborts := newAbortFilter(p.AbortedTransactions)
	var next int64
	for data := p.RecordBatches; ; {
		b, rest, err := recordbatch.ParseFetched(data)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("batch at offset %d: %w", max(from, uint64(next)), err)
		case b.BaseOffset() < next:
			return fmt.Errorf("batch at offset %d: %w: the previous one ends at %d", b.BaseOffset(), recordbatch.ErrInvalid, next)
		case b.Transactional() && p.LastStableOffset >= 0 && b.BaseOffset() >= p.LastStableOffset:
			return nil // undecided
		}
		data, next = rest, b.NextOffset()
		visible, err := aborts.visible(b)
		if err == nil && uint64(next) > from {
			err = visit(b, visible)
		}
		if errors.Is(err, ErrSkipRest) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
	}
}

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// abortFilter hides aborted transactions, as a read_committed consumer does. It must see every batch of a response, in order.
type abortFilter struct {
	ahead []abortedTransaction // by first offset
	open  map[int64]bool       // the producers whose aborted transaction has begun
}

func newAbortFilter(aborted []abortedTransaction) abortFilter {
	if len(aborted) == 0 {
		return abortFilter{}
	}
	byOffset := func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) }
	return abortFilter{slices.SortedFunc(slices.Values(aborted), byOffset), map[int64]bool{}}
}

func (f *abortFilter) visible(b recordbatch.Batch) (bool, error) {
	for ; len(f.ahead) > 0 && f.ahead[0].FirstOffset < b.NextOffset(); f.ahead = f.ahead[1:] {
		f.open[f.ahead[0].ProducerID] = true
	}
	if !b.Control() {
		return b.Count() > 0 && (!b.Transactional() || !f.open[b.ProducerID()]), nil
	}
	abort, err := recordbatch.IsAbort(b)
	if abort {
		delete(f.open, b.ProducerID())
	}
	return false, err
}

// EpochAt returns the leader epoch of the batch that covers an offset. found is false if the response has no such batch, for example after
// compaction, or if that has no epoch.
func EpochAt(p *kmsg.FetchResponseTopicPartition, offset uint64) (epoch int32, found bool) {
	for data := p.RecordBatches; ; {
		b, rest, err := recordbatch.ParseFetched(data)
		if err != nil || uint64(b.BaseOffset()) > offset {
			return -1, false
		}
		if data = rest; uint64(b.NextOffset()) > offset {
			return b.LeaderEpoch(), b.LeaderEpoch() >= 0
		}
	}
}
