package convert

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// AskForExport makes a Whippet source return its records in their own format, which keeps the ids, header types and append times of
// messages. Other brokers ignore the tagged field, and versions before 12 do not send it.
func AskForExport(req *kmsg.FetchRequest) { req.UnknownTags.Set(recordbatch.WrapperTag, nil) }

var errWrapper = fmt.Errorf("%w: the wrapped record does not match its wrapper", recordbatch.ErrInvalid)

// addWrapped adds the record in a visible wrapper, and returns its append time in milliseconds.
func (c *converter) addWrapped(wrapper recordbatch.Batch) (int64, error) {
	rec, _, _ := wrapper.Unwrap()
	if !record.IsData(rec) {
		return 0, errWrapper
	}
	from := origin{epoch: wrapper.LeaderEpoch(), time: record.BaseTimestamp(rec), exact: true}
	if !record.IsPacked(rec) {
		return int64(from.time / 1000), c.addIggy(wrapper, from)
	}
	b, rest, err := recordbatch.ParseFetched(rec[record.HeaderSize:])
	if err != nil || len(rest) > 0 || b.BaseOffset() != wrapper.BaseOffset() || b.NextOffset() != wrapper.NextOffset() {
		return 0, errWrapper
	}
	if _, _, nested := b.Unwrap(); nested || b.Control() || b.Count() != wrapper.Count() {
		return 0, errWrapper
	}
	_, err = c.addKafka(b, from)
	return int64(from.time / 1000), err
}

// addIggy adds the plain or compressed Iggy batch in a wrapper.
func (c *converter) addIggy(wrapper recordbatch.Batch, from origin) error {
	rec, compacted, _ := wrapper.Unwrap()
	if size := max(int64(len(rec)), compressed.PlainLength(rec)); size > int64(c.maxBatch) {
		return tooLarge(size, c.maxBatch)
	}
	var failed error
	add := func(plain wire.Batch) {
		switch first := plain.FirstOffset(); {
		case first != uint64(wrapper.BaseOffset()), first < plain.BaseOffset(), plain.LastOffset()+1 != uint64(wrapper.NextOffset()),
			plain.FirstDelta()+plain.Count() < plain.Count():
			failed = errWrapper
		case compacted || first != plain.BaseOffset() || first < c.out.next:
			failed = c.out.addMessages(plain, wrapper.HasAppendTime(), from, func(m wire.MessageView) uint64 { return m.Offset })
		default:
			data := bytes.Clone(rec)
			record.ClearSequence(data)
			c.out.addWhole(first, data, 0, from)
		}
	}
	if err := verifyIggy(rec, c.maxBatch, add); err != nil {
		return fmt.Errorf("%w: %s", recordbatch.ErrInvalid, err.Error())
	}
	return failed
}

// EachRecord is [recordbatch.EachRecord] for a visible batch that may be a wrapper. It visits what a Kafka consumer would get.
func EachRecord(b recordbatch.Batch, visit func(recordbatch.Record) error) (err error) {
	switch rec, _, wrapped := b.Unwrap(); {
	case !wrapped:
	case !record.IsData(rec):
		err = errWrapper
	case record.IsPacked(rec):
		b, _, err = recordbatch.ParseFetched(rec[record.HeaderSize:])
	default:
		err = verifyIggy(rec, recordbatch.MaxUnpackedSize, func(plain wire.Batch) { b = recordbatch.AppendRecords(nil, plain, -1) })
	}
	if err != nil {
		return err
	}
	return recordbatch.EachRecord(b, visit)
}

// verifyIggy checks a batch like a producer's. If it is valid, inspect gets its plain form.
func verifyIggy(rec []byte, limit int, inspect func(plain wire.Batch)) error {
	b, _, err := compressed.ParseBatch(rec)
	if err != nil {
		return err
	}
	if compressed.Is(b) {
		return compressed.Verify(b, limit, inspect)
	}
	if err = b.Verify(); err == nil {
		inspect(b)
	}
	return err
}
