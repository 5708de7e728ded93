package tier

import (
	"encoding/binary"
	"io"
	"slices"
	"sort"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
)

var le = binary.LittleEndian

// An object is a segment followed by a footer: one row per block, sections and a trailer. docs/internals/storage-format.md has the byte
// tables.
const (
	footerMagic   = "WPTIER\x00"
	footerVersion = 1

	rowSize           = 36
	sectionHeaderSize = 6
	trailerSize       = 64

	tagKeys   = 1
	tagAborts = 2
	tagTerms  = 3
	// firstOptionalTag is the lowest tag that a reader skips if it does not know it.
	firstOptionalTag = 128

	keySize   = len(record.KeyID{})
	abortSize = 24
	termSize  = 16
)

// Footer is the index of an object. It is immutable.
type Footer struct {
	Blocks []Block // at least one
	// Keys are those with which its batches are encrypted.
	Keys []record.KeyID
	// Aborts are the aborted transactions that overlap it, by first offset. Their markers may be in later segments.
	Aborts []txn.Abort
	// Terms cover all its offsets, in ascending order.
	Terms []Term

	FirstTime uint64
	DataBytes uint32
	Flags     uint32
}

// Block is a run of whole records, and the unit in which an object is read and verified. The first one includes the segment header.
type Block struct {
	Pos, Size    int64
	Base, Next   uint64 // equal if it has only control records
	LastTime     uint64 // the highest append time, µs
	MaxTimestamp int64  // as in Object
	Sum          uint64
}

// Term is a range of offsets that were appended in one Raft term.
type Term struct{ Base, Next, Term uint64 }

// Base returns the first offset.
func (f *Footer) Base() uint64 { return f.Blocks[0].Base }

// Next returns the offset after the last one.
func (f *Footer) Next() uint64 { return f.Blocks[len(f.Blocks)-1].Next }

// SegmentSize returns the length of the object without its footer.
func (f *Footer) SegmentSize() int64 {
	last := f.Blocks[len(f.Blocks)-1]
	return last.Pos + last.Size
}

// BlocksFrom returns the blocks from the first one that ends after an offset.
func (f *Footer) BlocksFrom(offset uint64) []Block { return blocksFrom(f.Blocks, offset) }

func blocksFrom(blocks []Block, offset uint64) []Block {
	offset = max(offset, blocks[0].Base)
	return blocks[sort.Search(len(blocks), func(i int) bool { return blocks[i].Next > offset }):]
}

// TermAt returns the first range that ends after an offset, which must be below Next.
func (f *Footer) TermAt(offset uint64) Term {
	return f.Terms[sort.Search(len(f.Terms), func(i int) bool { return f.Terms[i].Next > offset })]
}

func (f *Footer) encode() (b []byte) {
	for _, k := range f.Blocks {
		b = appendUint64s(le.AppendUint32(b, uint32(k.Size)), k.Next, k.LastTime, uint64(k.MaxTimestamp), k.Sum)
	}
	var keys, aborts, terms []byte
	for _, id := range f.Keys {
		keys = append(keys, id[:]...)
	}
	for _, a := range f.Aborts {
		aborts = appendUint64s(aborts, uint64(a.ProducerID), a.FirstOffset, a.MarkerOffset)
	}
	for _, t := range f.Terms {
		terms = appendUint64s(terms, t.Next, t.Term)
	}
	return f.appendTrailer(appendSection(appendSection(appendSection(b, tagKeys, keys), tagAborts, aborts), tagTerms, terms))
}

// appendTrailer completes the rows and sections in body.
func (f *Footer) appendTrailer(body []byte) []byte {
	t := append([]byte(footerMagic), footerVersion)
	t = le.AppendUint32(le.AppendUint32(t, uint32(len(f.Blocks))), uint32(len(body)-len(f.Blocks)*rowSize))
	t = appendUint64s(t, f.Base(), f.Next(), f.FirstTime, uint64(f.DataBytes)|uint64(f.Flags)<<32, xxh3.Hash(body))
	return le.AppendUint64(append(body, t...), xxh3.Hash(t))
}

func appendSection(dst []byte, tag uint16, data []byte) []byte {
	if len(data) == 0 {
		return dst
	}
	return append(le.AppendUint32(le.AppendUint16(dst, tag), uint32(len(data))), data...)
}

func appendUint64s(dst []byte, values ...uint64) []byte {
	for _, v := range values {
		dst = le.AppendUint64(dst, v)
	}
	return dst
}

// footerSize verifies a trailer, and returns the length of the footer that it ends.
func footerSize(trailer []byte) (int64, error) {
	if err := record.CheckVersion("the object", trailer, footerMagic, footerVersion); err != nil {
		return 0, err
	}
	switch {
	case len(trailer) != trailerSize || string(trailer[:len(footerMagic)]) != footerMagic:
		return 0, corrupt("it does not end with a footer")
	case le.Uint64(trailer[56:]) != xxh3.Hash(trailer[:56]):
		return 0, corrupt("the trailer does not match its checksum")
	}
	return int64(le.Uint32(trailer[8:]))*rowSize + int64(le.Uint32(trailer[12:])) + trailerSize, nil
}

// ReadFooter reads the footer of an object without its manifest entry.
func ReadFooter(object io.ReaderAt, size int64) (*Footer, error) {
	tail := func(n int64) ([]byte, error) {
		return io.ReadAll(io.NewSectionReader(object, max(size-n, 0), min(n, size)))
	}
	b, err := tail(trailerSize)
	if err != nil {
		return nil, err
	}
	n, err := footerSize(b)
	if err != nil {
		return nil, err
	}
	if b, err = tail(n); err != nil {
		return nil, err
	}
	f, err := ParseFooter(b)
	if err == nil && f.SegmentSize()+n != size {
		return nil, corrupt("it has %d bytes instead of %d", size, f.SegmentSize()+n)
	}
	return f, err
}

// ParseFooter decodes a footer. It accepts any input, and fails with ErrCorrupt or a *record.VersionError.
func ParseFooter(b []byte) (*Footer, error) {
	body := b[:max(0, len(b)-trailerSize)]
	trailer := b[len(body):]
	switch size, err := footerSize(trailer); {
	case err != nil:
		return nil, err
	case size != int64(len(b)) || xxh3.Hash(body) != le.Uint64(trailer[48:]):
		return nil, corrupt("the footer does not match its checksum")
	}
	rows, base, next := int(le.Uint32(trailer[8:])), le.Uint64(trailer[16:]), le.Uint64(trailer[24:])
	f := &Footer{Blocks: make([]Block, 0, rows), FirstTime: le.Uint64(trailer[32:]), DataBytes: le.Uint32(trailer[40:])}
	f.Flags = le.Uint32(trailer[44:])
	block := Block{Next: base}
	for row := range slices.Chunk(body[:rows*rowSize], rowSize) {
		block = Block{
			Pos: block.Pos + block.Size, Size: int64(le.Uint32(row)), Base: block.Next, Next: le.Uint64(row[4:]),
			LastTime: le.Uint64(row[12:]), MaxTimestamp: int64(le.Uint64(row[20:])), Sum: le.Uint64(row[28:]),
		}
		if block.Next < block.Base || block.Size < record.ControlHeaderSize || block.Size > record.MaxSize+blockSize {
			return nil, corrupt("the block at byte %d has an invalid size or offsets", block.Pos)
		}
		f.Blocks = append(f.Blocks, block)
	}
	if block.Next != next || next == base {
		return nil, corrupt("the blocks do not cover the offsets")
	}
	if err := f.parseSections(body[rows*rowSize:]); err != nil {
		return nil, err
	}
	if n := len(f.Terms); n == 0 || f.Terms[n-1].Next != next || slices.ContainsFunc(f.Terms, func(t Term) bool { return t.Next <= t.Base }) {
		return nil, corrupt("the terms do not cover the offsets")
	}
	return f, nil
}

func (f *Footer) parseSections(b []byte) error {
	term := Term{Next: f.Base()}
	for len(b) > 0 {
		if len(b) < sectionHeaderSize || int64(le.Uint32(b[2:])) > int64(len(b)-sectionHeaderSize) {
			return corrupt("a section of the footer is truncated")
		}
		tag, data := le.Uint16(b), b[sectionHeaderSize:][:le.Uint32(b[2:])]
		switch b = b[sectionHeaderSize+len(data):]; {
		case tag == tagKeys && len(data)%keySize == 0:
			for id := range slices.Chunk(data, keySize) {
				f.Keys = append(f.Keys, record.KeyID(id))
			}
		case tag == tagAborts && len(data)%abortSize == 0:
			for a := range slices.Chunk(data, abortSize) {
				f.Aborts = append(f.Aborts, txn.Abort{ProducerID: int64(le.Uint64(a)), FirstOffset: le.Uint64(a[8:]), MarkerOffset: le.Uint64(a[16:])})
			}
		case tag == tagTerms && len(data)%termSize == 0:
			for t := range slices.Chunk(data, termSize) {
				term = Term{Base: term.Next, Next: le.Uint64(t), Term: le.Uint64(t[8:])}
				f.Terms = append(f.Terms, term)
			}
		case tag < firstOptionalTag:
			return corrupt("section %d of the footer is unknown or malformed", tag)
		}
	}
	return nil
}
