package record

import (
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
)

// MaxSize bounds one record, so that positions in a segment fit the 31 bits of an index entry.
const MaxSize = 512 << 20

// ControlHeaderSize is the length of the header of a control record.
const ControlHeaderSize = 64

// Layout of that header, after the entry's marker.
const (
	offControlLength      = 8
	offControlTerm        = 16
	offControlIndex       = 24
	offControlChainBefore = 32
	offControlBodySum     = 40
	offControlBodyLength  = 48
	offControlChainAfter  = 56
)

// Header is the decoded header of a record of either layout.
type Header struct {
	Kind                    Kind
	Pos                     int64 // in the segment
	Length                  int64 // including header and padding
	Index, Term             uint64
	ChainBefore, ChainAfter uint64

	// Data records only.
	Offset, Timestamp  uint64
	Count              uint32
	UnpackedLength     uint32 // of a packed or compressed record: its length as a plain Iggy batch
	Packed, Compressed bool
	EndsImage          bool // it is the last kept record of a restored image, which also ends its segment
	Marker             bool // it has no messages: it ends a transaction, or is a gap
	Sparse             bool // only some of its offsets have messages
	Transactional      bool // it is a batch of a transaction of Producer
	Producer           int64

	// Control records only.
	BodyLength int64
	Generation uint64 // of a purge. It is in the body, so Scanner.Read sets it and Scanner.Peek does not.
}

// IsData reports whether the record is a data record.
func (h *Header) IsData() bool { return h.Kind == KindData }

// NextOffset returns the offset after the last message of a data record.
func (h *Header) NextOffset() uint64 { return h.Offset + uint64(h.Count) }

// BodyError returns the error for a record whose header is valid and whose body is not.
func (h *Header) BodyError(reason string) *ScanError {
	return &ScanError{Pos: h.Pos, Index: h.Index, Reason: reason}
}

const reasonTruncated = "record is truncated"

func hasControlMarker(b []byte) bool { return le.Uint32(b) == controlMagic }

// ParseHeader decodes the header at the start of b, or returns the reason why it is invalid. It accepts any input. It verifies the header
// against its own chain value, which does not prove that the record belongs to a given log: see Scanner.
func ParseHeader(b []byte) (h Header, reason string) {
	switch {
	case len(b) < ControlHeaderSize:
		return h, reasonTruncated
	case hasControlMarker(b):
		return parseControlHeader(b)
	case !IsStamped(b):
		return h, "not a record header"
	case len(b) < HeaderSize:
		return h, reasonTruncated
	}
	h = DataHeader(b)
	switch {
	case chainHash(h.ChainBefore, b[:offChainAfter]) != h.ChainAfter:
		return h, "batch header does not match its checksum"
	case h.Length < HeaderSize || h.Length > MaxSize:
		return h, "batch has an invalid length"
	}
	return h, ""
}

func parseControlHeader(b []byte) (h Header, reason string) {
	h = Header{
		Kind:        Kind(le.Uint16(b[4:])),
		Length:      int64(le.Uint64(b[offControlLength:])),
		Term:        le.Uint64(b[offControlTerm:]),
		Index:       le.Uint64(b[offControlIndex:]),
		ChainBefore: le.Uint64(b[offControlChainBefore:]),
		ChainAfter:  le.Uint64(b[offControlChainAfter:]),
		BodyLength:  int64(le.Uint64(b[offControlBodyLength:])),
	}
	switch {
	case chainHash(h.ChainBefore, b[:offControlChainAfter]) != h.ChainAfter:
		return h, "control header does not match its checksum"
	case h.BodyLength < 0 || h.BodyLength > MaxSize || h.Length != ControlLength(h.BodyLength):
		return h, "control record has an invalid length"
	case h.Kind == KindData:
		return h, "control record of kind 0"
	}
	return h, ""
}

// DataHeader decodes the header of a data record without verifying it. In the data of an entry, term, index and chain values are zero.
func DataHeader(b []byte) Header {
	producer, _, transactional := TransactionOf(b)
	return Header{
		Kind:           KindData,
		Length:         int64(le.Uint64(b[offBatchLength:])),
		Term:           le.Uint64(b[offTerm:]),
		Index:          le.Uint64(b[offIndex:]),
		ChainBefore:    le.Uint64(b[offChainBefore:]),
		ChainAfter:     le.Uint64(b[offChainAfter:]),
		Offset:         le.Uint64(b[offBaseOffset:]),
		Timestamp:      le.Uint64(b[offBaseTimestamp:]),
		Count:          le.Uint32(b[offCount:]),
		UnpackedLength: UnpackedLength(b),
		Packed:         IsPacked(b),
		Compressed:     compressed.Is(b),
		EndsImage:      endsImage(b),
		Marker:         IsMarker(b),
		Sparse:         IsSparse(b),
		Transactional:  transactional,
		Producer:       producer.ID,
	}
}

// chainHash returns the chain value after a record. header excludes its last field, which is that value.
func chainHash(before uint64, header []byte) uint64 {
	var b [HeaderSize]byte
	le.PutUint64(b[:], before)
	n := copy(b[8:], header)
	return xxh3.Hash(b[:8+n])
}

// ControlLength returns the length of a control record, whose body is padded with zeros to a multiple of 8 bytes.
func ControlLength(body int64) int64 { return ControlHeaderSize + (body+7)&^7 }

// StoredLength returns the length of the record for the data of an entry.
func StoredLength(data []byte) int64 {
	if _, body, ok := ParseControl(data); ok {
		return ControlLength(int64(len(body)))
	}
	return int64(len(data))
}

// PutDataHeader writes the header of the record for a data entry, and returns the state after that record. The body is e.Data[HeaderSize:].
// The header is built in dst because e.Data is shared and immutable.
func PutDataHeader(dst []byte, e *Entry, before State) State {
	copy(dst, e.Data[:offTerm])
	le.PutUint64(dst[offTerm:], e.Term)
	le.PutUint64(dst[offIndex:], e.Index)
	le.PutUint64(dst[offChainBefore:], before.Chain)
	copy(dst[offKey:offChainAfter], e.Data[offKey:offChainAfter])
	chain := chainHash(before.Chain, dst[:offChainAfter])
	le.PutUint64(dst[offChainAfter:], chain)
	return before.After(&Header{
		Index: e.Index, Term: e.Term, ChainAfter: chain, Length: int64(len(e.Data)),
		Offset: BaseOffset(dst), Timestamp: BaseTimestamp(dst), Count: MessageCount(dst), EndsImage: endsImage(dst),
	})
}

// PutControlHeader is PutDataHeader for a control entry. The caller writes the entry's body after it, padded to ControlLength.
func PutControlHeader(dst []byte, e *Entry, before State) State {
	kind, body, _ := ParseControl(e.Data)
	if len(e.Data) == 0 {
		AppendControl(dst[:0], KindTerm, nil)
	} else {
		copy(dst, e.Data[:controlMarkerSize])
	}
	h := Header{Kind: kind, Index: e.Index, Term: e.Term, Length: ControlLength(int64(len(body)))}
	le.PutUint64(dst[offControlLength:], uint64(h.Length))
	le.PutUint64(dst[offControlTerm:], e.Term)
	le.PutUint64(dst[offControlIndex:], e.Index)
	le.PutUint64(dst[offControlChainBefore:], before.Chain)
	le.PutUint64(dst[offControlBodySum:], xxh3.Hash(body))
	le.PutUint64(dst[offControlBodyLength:], uint64(len(body)))
	h.ChainAfter = chainHash(before.Chain, dst[:offControlChainAfter])
	le.PutUint64(dst[offControlChainAfter:], h.ChainAfter)
	if kind == KindPurge {
		h.Generation = le.Uint64(body)
	}
	return before.After(&h)
}

// EntryData converts a record in place to the data of the entry from which it was written. The result shares memory with b.
func EntryData(b []byte, h *Header) []byte {
	if h.IsData() {
		clear(b[offTerm:offKey])
		clear(b[offChainAfter:HeaderSize])
		return b[:h.Length:h.Length]
	}
	if h.Kind == KindTerm && h.BodyLength == 0 {
		return nil
	}
	// Moving the marker up to the body saves copying the body.
	const at = ControlHeaderSize - controlMarkerSize
	copy(b[at:], b[:controlMarkerSize])
	end := ControlHeaderSize + h.BodyLength
	return b[at:end:end]
}
