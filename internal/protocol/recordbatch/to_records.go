package recordbatch

import (
	"math"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// AppendRecords appends messages to dst as one uncompressed record batch without a producer id. messages may be a slice of a stored
// batch, and must hold at least one message. leaderEpoch is the term in which it was appended.
func AppendRecords(dst []byte, messages wire.Batch, leaderEpoch int32) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	var r record
	var count, base int64
	highest := int64(math.MinInt64)
	for m := range messages.Messages() {
		r.convertFrom(&m)
		if count == 0 {
			base = r.timestamp
		}
		highest = max(highest, r.timestamp)
		dst = r.append(dst, count, base)
		count++
	}
	b := Batch(dst[start:])
	b.Stamp(int64(messages.FirstOffset()), leaderEpoch)
	be.PutUint32(b[offLength:], uint32(len(b)-offLeaderEpoch))
	b[offMagic] = magic
	be.PutUint32(b[offLastOffsetDelta:], uint32(count-1))
	be.PutUint64(b[offBaseTimestamp:], uint64(base))
	be.PutUint64(b[offMaxTimestamp:], uint64(highest))
	for i := offProducerID; i < offCount; i++ {
		b[i] = 0xff // producer id, epoch and sequence are -1
	}
	be.PutUint32(b[offCount:], uint32(count))
	be.PutUint32(b[offCRC:], b.computeCRC())
	return dst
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
