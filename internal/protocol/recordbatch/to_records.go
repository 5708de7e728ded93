package recordbatch

import (
	"math"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// AppendRecords appends messages to dst as one uncompressed record batch without a producer id. messages may be a slice of a stored
// batch, and must hold at least one message. leaderEpoch is the term in which it was appended.
func AppendRecords(dst []byte, messages wire.Batch, leaderEpoch int32) []byte {
	var open openBatch
	var r record
	dst = open.begin(dst, int64(messages.FirstOffset()), leaderEpoch)
	for m := range messages.Messages() {
		r.convertFrom(&m)
		dst = open.add(dst, &r, open.baseOffset+open.count)
	}
	open.finish(dst)
	return dst
}

// openBatch is a batch without a producer id that is being appended to a buffer.
type openBatch struct {
	start                       int // in the buffer
	leaderEpoch                 int32
	count                       int64
	baseOffset, lastOffset      int64
	baseTimestamp, maxTimestamp int64
}

func (o *openBatch) begin(dst []byte, offset int64, leaderEpoch int32) []byte {
	*o = openBatch{start: len(dst), leaderEpoch: leaderEpoch, baseOffset: offset, maxTimestamp: math.MinInt64}
	return append(dst, make([]byte, HeaderSize)...)
}

func (o *openBatch) add(dst []byte, r *record, offset int64) []byte {
	if o.count == 0 {
		o.baseTimestamp = r.timestamp
	}
	o.count, o.lastOffset, o.maxTimestamp = o.count+1, offset, max(o.maxTimestamp, r.timestamp)
	return r.append(dst, offset-o.baseOffset, o.baseTimestamp)
}

// finish writes the header, and returns the batch within dst.
func (o *openBatch) finish(dst []byte) Batch {
	b := Batch(dst[o.start:])
	b.Stamp(o.baseOffset, o.leaderEpoch)
	be.PutUint32(b[offLength:], uint32(len(b)-offLeaderEpoch))
	b[offMagic] = magic
	be.PutUint32(b[offLastOffsetDelta:], uint32(o.lastOffset-o.baseOffset))
	be.PutUint64(b[offBaseTimestamp:], uint64(o.baseTimestamp))
	be.PutUint64(b[offMaxTimestamp:], uint64(o.maxTimestamp))
	for i := offProducerID; i < offCount; i++ {
		b[i] = 0xff // producer id, epoch and sequence are -1
	}
	be.PutUint32(b[offCount:], uint32(o.count))
	be.PutUint32(b[offCRC:], b.computeCRC())
	return b
}

// convertFrom makes r the record of a message, and keeps its buffer for headers.
func (r *record) convertFrom(m *wire.MessageView) {
	decoded := kafkarecord.Decode(m)
	*r = record{key: decoded.Key, value: decoded.Value, timestamp: decoded.Timestamp, headerBytes: r.headerBytes[:0]}
	if len(m.HeadersBytes) == 0 {
		return
	}
	for h := range decoded.Headers {
		r.addHeader(h.Name, h.Value)
	}
}
