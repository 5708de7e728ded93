package partition

import (
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

// Bodies of the control records of transactions, from metadata.Transactions on. Trailing bytes are an error.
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

// fieldReader reads little-endian fields. After the first error all are zero.
type fieldReader struct {
	rest []byte
	err  error
}

// require records an error unless ok.
func (r *fieldReader) require(ok bool, what string) {
	if !ok && r.err == nil {
		r.rest, r.err = nil, corrupt("%s", what)
	}
}

func (r *fieldReader) bytes(n int) (b []byte) {
	if r.require(len(r.rest) >= n, "truncated"); r.err != nil {
		return make([]byte, n)
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

func (r *fieldReader) u8() uint8   { return r.bytes(1)[0] }
func (r *fieldReader) u32() uint32 { return le.Uint32(r.bytes(4)) }
func (r *fieldReader) u64() uint64 { return le.Uint64(r.bytes(8)) }

// count reads the length of a list whose elements take at least size bytes.
func (r *fieldReader) count(size int) int {
	n := r.u32()
	if r.require(uint64(n)*uint64(size) <= uint64(len(r.rest)), "list is longer than its bytes"); r.err != nil {
		return 0
	}
	return int(n)
}

// end returns the error, or one for trailing bytes.
func (r *fieldReader) end() error {
	r.require(len(r.rest) == 0, "trailing bytes")
	return r.err
}

func appendProducer(dst []byte, p txn.Producer) []byte {
	return le.AppendUint16(le.AppendUint64(dst, uint64(p.ID)), uint16(p.Epoch))
}

func (r *fieldReader) producer() txn.Producer {
	p := txn.Producer{ID: int64(r.u64()), Epoch: int16(le.Uint16(r.bytes(2)))}
	r.require(p.ID >= 0 && p.Epoch >= 0, "negative producer id or epoch")
	return p
}

func (r *fieldReader) number() txn.Number {
	n := txn.Number(r.u64())
	r.require(n != 0, "transaction number 0")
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
	r := fieldReader{rest: body}
	m.Producer, m.Number, at = r.producer(), r.number(), r.u64()
	commit := r.u8()
	r.require(commit <= 1, "outcome is neither commit nor abort")
	m.Commit = commit == 1
	return at, m, r.end()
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
	r := fieldReader{rest: body}
	rec := prepareRecord{r.producer(), r.number(), int(r.u32()), r.preparedOffset()}
	return rec, r.end()
}

func appendPreparedOffset(dst []byte, o PreparedOffset) []byte {
	dst = le.AppendUint32(append(dst, byte(o.Kind)), o.Key)
	return appendName(le.AppendUint64(le.AppendUint64(dst, o.Expected), o.Offset), o.Name)
}

func (r *fieldReader) preparedOffset() PreparedOffset {
	o := PreparedOffset{Kind: wire.ConsumerKind(r.u8()), Key: r.u32(), Expected: r.u64(), Offset: r.u64()}
	o.Name = string(r.bytes(int(r.u8())))
	r.require(validKind(o.Kind) && (o.Kind != wire.ConsumerGroup || o.Name == ""), "invalid consumer of a prepared offset")
	return o
}

func appendAborts(dst []byte, aborts []txn.Abort) []byte {
	dst = le.AppendUint32(dst, uint32(len(aborts)))
	for _, x := range aborts {
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, uint64(x.ProducerID)), x.FirstOffset), x.MarkerOffset)
	}
	return dst
}

func (r *fieldReader) aborts() []txn.Abort {
	aborts := make([]txn.Abort, r.count(abortLen))
	for i := range aborts {
		x := txn.Abort{ProducerID: int64(r.u64()), FirstOffset: r.u64(), MarkerOffset: r.u64()}
		r.require(x.FirstOffset < x.MarkerOffset, "abort ends before it begins")
		aborts[i] = x
	}
	return aborts
}

func decodeAbortIndex(body []byte) (generation uint64, aborts []txn.Abort, err error) {
	r := fieldReader{rest: body}
	generation, aborts = r.u64(), r.aborts()
	return generation, aborts, r.end()
}
