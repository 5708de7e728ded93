package convert

import (
	"bytes"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// MaxAdvance bounds the offsets that one response or one call of [Gap] covers. Each 2^31 of them take a segment, so an absurd offset from
// the source would otherwise exhaust memory and files.
const MaxAdvance = 1 << 44

// maxGrowth bounds the bytes of the records relative to those of the response. Headers alone stay below it, even for the smallest batches.
const maxGrowth = 5

// Result is what a response adds to a partition.
type Result struct {
	// Records cover the offsets up to Next. They share no memory with the response.
	Records []partition.MirrorRecord
	Next    uint64
	// Bytes is the memory of the records.
	Bytes int
	// Missing means that the source's compaction has removed some of those offsets.
	Missing bool
	// Data describes each visible batch.
	Data []Span
}

// Span is the range of offsets that was copied of a batch.
type Span struct {
	First, Next uint64
	// MaxTimestamp is its highest timestamp in milliseconds or, from a Whippet source, its append time.
	MaxTimestamp int64
}

// Response converts the read_committed response of a partition whose local log ends at end. It ignores a partial batch at the end. maxBatch
// limits the bytes of a batch, both as stored and unpacked. It ends early, without an error, once the records take several times the
// memory of the response.
//
// An error wraps one of package recordbatch and names the offset. The result then has what precedes that batch.
func Response(p *kmsg.FetchResponseTopicPartition, end uint64, maxBatch int) (Result, error) {
	c := converter{out: newRecordWriter(end, maxBatch), partition: uint32(p.Partition), maxBatch: maxBatch}
	err := EachBatch(p, end, func(b recordbatch.Batch, visible bool) error {
		if c.out.bytes > maxGrowth*len(p.RecordBatches) {
			return ErrSkipRest
		}
		if err := checkAdvance(end, uint64(b.NextOffset())); err != nil {
			return err
		}
		return c.addBatch(b, visible)
	})
	c.out.flush()
	return Result{Records: c.out.records, Next: c.out.next, Bytes: c.out.bytes, Missing: c.missing, Data: c.spans}, err
}

func checkAdvance(end, to uint64) error {
	if to > end && to-end > MaxAdvance {
		return fmt.Errorf("%w: it is more than %d offsets after the end of the mirror, %d", recordbatch.ErrInvalid, uint64(MaxAdvance), end)
	}
	return nil
}

// Gap returns the records for at most MaxAdvance offsets that the source no longer has. They have no leader epoch.
func Gap(from, to uint64) ([]partition.MirrorRecord, error) {
	if err := checkAdvance(from, to); err != nil {
		return nil, err
	}
	w := newRecordWriter(from, 0)
	w.skipTo(to, origin{epoch: -1})
	w.flush()
	return w.records, nil
}

// converter is one call of Response. It validates all of a batch before it writes any of it.
type converter struct {
	out       recordWriter
	partition uint32
	maxBatch  int
	missing   bool
	spans     []Span
	unpacked  []byte // reused
}

func (c *converter) addBatch(b recordbatch.Batch, visible bool) (err error) {
	base, next, end := uint64(b.BaseOffset()), uint64(b.NextOffset()), c.out.next
	from, written := origin{epoch: b.LeaderEpoch()}, c.out.messages
	span := Span{First: max(base, end), Next: next}
	switch _, _, wrapped := b.Unwrap(); {
	case !visible:
		from.time = microseconds(max(b.MaxTimestamp(), 0))
	case wrapped:
		span.MaxTimestamp, err = c.addWrapped(b)
	default:
		span.MaxTimestamp, err = c.addKafka(b, from)
	}
	if err != nil {
		return err
	}
	if visible {
		c.spans = append(c.spans, span)
	}
	c.missing = c.missing || base > end || b.Count() == 0 || visible && c.out.messages-written < next-span.First
	c.out.skipTo(next, from)
	return nil
}

// addKafka adds the records of a visible Kafka batch, and returns their highest timestamp.
func (c *converter) addKafka(b recordbatch.Batch, from origin) (int64, error) {
	sum, producible, err := recordbatch.CheckFetched(b, c.maxBatch)
	if err != nil {
		return 0, err
	}
	if !from.exact {
		from.time = microseconds(sum.MaxTimestamp)
	}
	if base := uint64(b.BaseOffset()); producible && base >= c.out.next && record.HeaderSize+len(b) <= c.maxBatch {
		var header [record.HeaderSize]byte
		data := bytes.Join([][]byte{header[:], b}, nil) // unlike make, it does not zero the memory first
		digest := record.PackCommitted(data, record.Summary{MaxTimestamp: sum.MaxTimestamp, Unpacked: uint32(sum.UnpackedSize)})
		c.out.addWhole(base, data, digest, from)
		return sum.MaxTimestamp, nil
	}
	if c.unpacked, err = recordbatch.AppendMessages(c.unpacked[:0], b, c.partition, from.time); err != nil {
		return 0, fmt.Errorf("%w: %s", recordbatch.ErrInvalid, err.Error())
	}
	return sum.MaxTimestamp, c.out.addMessages(c.unpacked, b.HasAppendTime(), from, func(m wire.MessageView) uint64 { return m.ID.Lo })
}

// microseconds converts a Kafka timestamp to an append time. A batch without a timestamp gets the highest, so it counts as appended now.
func microseconds(timestamp int64) uint64 { return min(uint64(timestamp), math.MaxInt64/1000) * 1000 }
