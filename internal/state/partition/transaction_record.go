package partition

import (
	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

// Bodies of the control records of transactions, from version 11 on. Trailing bytes are an error.
//
//	end:            [producer id:8][epoch:2][number:8][entry time µs:8][commit:1]
//	prepare offset: [producer id:8][epoch:2][number:8][stored offsets per kind:4] and a prepared offset
//	abort index:    [purge generation:8] and a list of aborts
//
//	prepared offset: [kind:1][key:4][expected:8][offset:8][length:1][name, which may be empty]
//	list of aborts:  [count:4] then count times [producer id:8][first offset:8][marker offset:8]
const (
	preparedOffsetLen = 22 // without the name
	abortLen          = 24
)

func recordCursor(b []byte) cursor.Cursor {
	return cursor.New(b, func(what string) error { return corrupt("%s", what) })
}

// readCount reads the length of a list whose elements take at least size bytes.
func readCount(r *cursor.Cursor, size int) int {
	n := r.U32()
	if r.Require(uint64(n)*uint64(size) <= uint64(len(r.Rest())), "list is longer than its bytes"); !r.OK() {
		return 0
	}
	return int(n)
}

func appendProducer(dst []byte, p txn.Producer) []byte {
	return le.AppendUint16(le.AppendUint64(dst, uint64(p.ID)), uint16(p.Epoch))
}

func readProducer(r *cursor.Cursor) txn.Producer {
	p := txn.Producer{ID: int64(r.U64()), Epoch: int16(r.U16())}
	r.Require(p.ID >= 0 && p.Epoch >= 0, "negative producer id or epoch")
	return p
}

func readNumber(r *cursor.Cursor) txn.Number {
	n := txn.Number(r.U64())
	r.Require(n != 0, "transaction number 0")
	return n
}

func appendEnd(dst []byte, at uint64, m txn.Marker) []byte {
	dst = le.AppendUint64(le.AppendUint64(appendProducer(dst, m.Producer), uint64(m.Number)), at)
	if m.Commit {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func decodeEnd(body []byte) (at uint64, m txn.Marker, err error) {
	r := new(recordCursor(body))
	m.Producer, m.Number, at = readProducer(r), readNumber(r), r.U64()
	m.Commit = r.Flag()
	r.End()
	return at, m, r.Err()
}

// prepareRecord is a Prepare as it stands in the log.
type prepareRecord struct {
	producer txn.Producer
	number   txn.Number
	bound    int // how many offsets of a kind the primary stores
	offset   PreparedOffset
}

func appendPrepare(dst []byte, rec prepareRecord) []byte {
	dst = le.AppendUint32(le.AppendUint64(appendProducer(dst, rec.producer), uint64(rec.number)), uint32(rec.bound))
	return appendPreparedOffset(dst, rec.offset)
}

func decodePrepare(body []byte) (prepareRecord, error) {
	r := new(recordCursor(body))
	rec := prepareRecord{readProducer(r), readNumber(r), int(r.U32()), readPreparedOffset(r)}
	r.End()
	return rec, r.Err()
}

func appendPreparedOffset(dst []byte, o PreparedOffset) []byte {
	dst = le.AppendUint32(append(dst, byte(o.Kind)), o.Key)
	return appendName(le.AppendUint64(le.AppendUint64(dst, o.Expected), o.Offset), o.Name)
}

func readPreparedOffset(r *cursor.Cursor) PreparedOffset {
	o := PreparedOffset{Kind: wire.ConsumerKind(r.U8()), Key: r.U32(), Expected: r.U64(), Offset: r.U64()}
	o.Name = string(r.Take(int(r.U8())))
	r.Require(validKind(o.Kind) && (o.Kind != wire.ConsumerGroup || o.Name == ""), "invalid consumer of a prepared offset")
	return o
}

func appendAborts(dst []byte, aborts []txn.Abort) []byte {
	dst = le.AppendUint32(dst, uint32(len(aborts)))
	for _, x := range aborts {
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, uint64(x.ProducerID)), x.FirstOffset), x.MarkerOffset)
	}
	return dst
}

func readAborts(r *cursor.Cursor) []txn.Abort {
	aborts := make([]txn.Abort, readCount(r, abortLen))
	for i := range aborts {
		x := txn.Abort{ProducerID: int64(r.U64()), FirstOffset: r.U64(), MarkerOffset: r.U64()}
		r.Require(x.FirstOffset < x.MarkerOffset, "abort ends before it begins")
		aborts[i] = x
	}
	return aborts
}

func decodeAbortIndex(body []byte) (generation uint64, aborts []txn.Abort, err error) {
	r := new(recordCursor(body))
	generation, aborts = r.U64(), readAborts(r)
	r.End()
	return generation, aborts, r.Err()
}
