package recordbatch

import (
	"fmt"
	"io"
	"math"
)

// A broker returns batches that no producer may send: markers, batches from which compaction has removed some or all records, and, if the
// broker is Whippet and a mirror asks for them, wrappers.
//
// A wrapper has the header of a batch with a private magic byte, which no producer can get into a log. One record in Whippet's own format
// follows in place of Kafka's records.
const (
	wrapperMagic  = 'W'
	attrCompacted = 0x80 // only in wrappers

	// WrapperTag is the private tagged field, without content, with which a Fetch request asks for wrappers.
	WrapperTag = 0x5748

	// maxControlSize bounds the decompressed record of a control batch.
	maxControlSize = 64 << 10
)

// ParseFetched is [Parse] for a Fetch response. It also checks the CRC and the range of offsets. It returns io.EOF if data ends before the
// batch does, since a broker may cut the last one short.
func ParseFetched(data []byte) (b Batch, rest []byte, err error) {
	if len(data) <= offMagic || int64(int32(be.Uint32(data[offLength:]))) > int64(len(data)-offLeaderEpoch) {
		return nil, data, io.EOF
	}
	if data[offMagic] == wrapperMagic {
		b, rest, err = split(data)
	} else {
		b, rest, err = Parse(data)
	}
	if err == nil {
		err = b.checkCRC()
	}
	if err != nil {
		return nil, data, err
	}
	if base, span := b.BaseOffset(), b.span(); base < 0 || span <= 0 || base > math.MaxInt64-span || b.Count() < 0 || int64(b.Count()) > span {
		return nil, data, fmt.Errorf("%w: %d records in %d offsets from %d", ErrInvalid, b.Count(), span, base)
	}
	return b, rest, nil
}

// NextOffset returns the offset after the batch's range, which compaction does not change.
func (b Batch) NextOffset() int64 { return b.BaseOffset() + b.span() }

func (b Batch) span() int64 { return int64(int32(be.Uint32(b[offLastOffsetDelta:]))) + 1 }

// CheckFetched is [Check] for a batch from [ParseFetched] that has records. producible reports whether a producer could have sent it.
func CheckFetched(b Batch, limit int) (sum Summary, producible bool, err error) {
	sum, err = checkRecords(b, limit)
	return sum, err == nil && checkHeader(b) == nil && CheckFraming(b, sum) == nil, err
}

// IsAbort reports whether a control batch is the marker of an aborted transaction.
func IsAbort(b Batch) (abort bool, err error) {
	if b.Count() == 0 {
		return false, nil
	}
	err = eachDecompressed(b, maxControlSize, func(r *record) error {
		if len(r.key) < 4 {
			return &RecordError{0, "is a control record without a type"}
		}
		abort = be.Uint16(r.key[2:]) == 0
		return nil
	})
	return abort, err
}

// Wrapper describes the record in a wrapper.
type Wrapper struct {
	First       int64
	Count       uint32
	LeaderEpoch int32
	Transaction int64 // the producer id if the record is transactional, otherwise -1
	AppendTime  bool  // its timestamp type is LogAppendTime
	Compacted   bool  // it is what compaction has left of a batch
}

// AppendWrapper appends the wrapper of a record, given as its header and its body.
func AppendWrapper(dst []byte, w Wrapper, header, body []byte) []byte {
	start := len(dst)
	dst = append(append(append(dst, make([]byte, HeaderSize)...), header...), body...)
	var attributes uint16
	if w.Transaction >= 0 {
		attributes |= attrTransactional
	}
	if w.AppendTime {
		attributes |= attrAppendTime
	}
	if w.Compacted {
		attributes |= attrCompacted
	}
	b := Batch(dst[start:])
	b.Stamp(w.First, w.LeaderEpoch)
	b[offMagic] = wrapperMagic
	be.PutUint16(b[offAttributes:], attributes)
	be.PutUint32(b[offLastOffsetDelta:], w.Count-1)
	be.PutUint64(b[offProducerID:], uint64(w.Transaction))
	be.PutUint32(b[offCount:], w.Count)
	b.setCodec(Uncompressed)
	return dst
}

// Unwrap returns the record in a wrapper, and Wrapper.Compacted. ok is false for an ordinary batch.
func (b Batch) Unwrap() (rec []byte, compacted, ok bool) {
	return b[HeaderSize:], b.attributes()&attrCompacted != 0, b[offMagic] == wrapperMagic
}

// Record is a view of one record. A nil key or value is null.
type Record struct {
	Offset, Timestamp int64
	Key, Value        []byte
	Headers           []byte // in a canonical encoding, for comparison
}

// EachRecord validates and visits the records of a batch from [ParseFetched]. Each is valid during the call.
func EachRecord(b Batch, visit func(Record) error) error {
	var headers []byte
	return eachDecompressed(b, MaxUnpackedSize, func(r *record) error {
		headers = headers[:0]
		for name, value := range r.headers() {
			headers = appendBytes(appendBytes(headers, name), value)
		}
		return visit(Record{b.BaseOffset() + int64(r.delta), r.timestamp, r.key, r.value, headers})
	})
}
