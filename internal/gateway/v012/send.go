package v012

import (
	"math"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Offsets in a batch header.
const (
	offBatchChecksum = 40
	offBatchCount    = 48
	offProducerFlags = 52
	offProducerEnd   = 72
)

// Offsets of the two lengths in a message header.
const (
	offMessageHeaders = 32
	offMessagePayload = 36
)

// DecodeSend decodes the body of a send into q, which aliases it. If the batch has producer fields, they are returned with idempotent
// set, and the batch is rewritten in place as protocol 0.11 would have it: without them, and with a checksum that does not cover them.
func DecodeSend(q *wire.SendMessages, body []byte) (p command.Producer, idempotent bool, err error) {
	header := batchHeader(body)
	if header == nil || header[offProducerFlags] == 0 {
		return p, false, q.Decode(body)
	}
	r := newReader(header[offProducerFlags:offProducerEnd])
	r.require(r.U32() == 1, "unknown flags in the batch header")
	id, epoch, sequence := r.U64(), r.U32(), r.U32() // the upper half of the epoch is reserved
	r.require(id <= math.MaxInt64 && epoch <= math.MaxInt16 && sequence <= math.MaxInt32, "a producer field is out of range")
	if !r.OK() {
		return p, false, r.Err()
	}
	p = command.Producer{ID: id, Epoch: uint16(epoch), Sequence: sequence}
	clear(header[offProducerFlags:offProducerEnd])
	if err := q.Decode(body); err != nil {
		return p, true, err
	}
	b := q.Batch
	if err := b.CheckFrames(); err != nil {
		return p, true, err
	}
	return p, true, replaceChecksum(b, p)
}

// batchHeader finds the batch header in the body of a send; nil = the body is too short.
func batchHeader(body []byte) []byte {
	if len(body) < 4 {
		return nil
	}
	start := 4 + uint64(le.Uint32(body))
	if start+wire.BatchHeaderSize > uint64(len(body)) {
		return nil
	}
	return body[start : start+wire.BatchHeaderSize]
}

// maxPooledSums bounds the buffers that sumsPool keeps.
const maxPooledSums = 256 << 10

var sumsPool = sync.Pool{New: func() any { return new([]byte) }}

// replaceChecksum verifies the checksum of a batch with producer fields, and replaces it by the one without them. The batch must have
// passed CheckFrames.
func replaceChecksum(b wire.Batch, p command.Producer) error {
	buf := sumsPool.Get().(*[]byte)
	defer sumsPool.Put(buf)
	sums := append(append((*buf)[:0], b[:offBatchChecksum]...), b[offBatchCount:offProducerFlags]...)
	plainHeader := len(sums)
	sums = le.AppendUint32(le.AppendUint16(le.AppendUint64(append(sums, 1), p.ID), p.Epoch), p.Sequence)
	producerFields := len(sums) - plainHeader
	for frames := b.Frames(); len(frames) > 0; {
		sums = le.AppendUint64(sums, le.Uint64(frames))
		frames = frames[wire.MessageHeaderSize+int(le.Uint32(frames[offMessageHeaders:]))+int(le.Uint32(frames[offMessagePayload:])):]
	}
	if cap(sums) <= maxPooledSums {
		*buf = sums
	}
	if xxh3.Hash(sums) != b.Checksum() {
		return wire.ErrInvalidBatchChecksum
	}
	copy(sums[producerFields:], sums[:plainHeader]) // the header now directly precedes the frame checksums
	le.PutUint64(b[offBatchChecksum:], xxh3.Hash(sums[producerFields:]))
	return nil
}
