package record

import (
	"errors"
	"io"
	"sort"

	"github.com/zeebo/xxh3"
)

const (
	// IndexEntrySize is the length of an encoded index entry.
	IndexEntrySize = 32
	// TrailerSize is the length of the two entries that end the index of a sealed segment.
	TrailerSize = 2 * IndexEntrySize
	// IndexInterval is the number of bytes after which the next record gets an index entry, and indexRecords the number of records.
	IndexInterval = 64 << 10
	indexRecords  = 1000

	flagDurable = 1 << 31 // in the position: the log before it was flushed
	flagTrailer = 1       // in the flags
)

// IndexEntry is the state before a record, relative to the start of its segment.
type IndexEntry struct {
	Offset, Index     uint32
	Pos, ControlBytes uint32
	Timestamp         uint64 // the highest append time up to and including the record
}

// NewIndexEntry returns the entry for the record that follows before. timestamp is that of the record, or 0 for a control record.
func NewIndexEntry(start, before State, timestamp uint64) IndexEntry {
	return IndexEntry{
		Offset: uint32(before.Offset - start.Offset), Index: uint32(before.Index - start.Index),
		Pos: uint32(before.Pos), ControlBytes: uint32(before.ControlBytes), Timestamp: max(timestamp, before.Timestamp),
	}
}

// State returns the state before the entry's record, without term and chain value: see Scanner.Chained.
func (e IndexEntry) State(start State) State {
	return State{
		Index: start.Index + uint64(e.Index), Offset: start.Offset + uint64(e.Offset), Generation: start.Generation,
		Timestamp: e.Timestamp, Pos: int64(e.Pos), ControlBytes: int64(e.ControlBytes),
	}
}

// Index is the sparse index of a segment, in ascending order. Unless it is empty, it begins with the first record. It may end early.
// Indexes are shared between goroutines, so their entries are never changed in place.
type Index []IndexEntry

// ByIndex returns the position of the last entry at or before a relative Raft index, or -1.
func (x Index) ByIndex(relative uint64) int {
	return sort.Search(len(x), func(i int) bool { return uint64(x[i].Index) > relative }) - 1
}

// ByOffset returns the position of the last entry at or before a relative offset, or -1.
func (x Index) ByOffset(relative uint64) int {
	return sort.Search(len(x), func(i int) bool { return uint64(x[i].Offset) > relative }) - 1
}

// ByTime returns the position of the last entry up to which all records are older than a timestamp, or -1.
func (x Index) ByTime(timestamp uint64) int {
	return sort.Search(len(x), func(i int) bool { return x[i].Timestamp >= timestamp }) - 1
}

// Indexer chooses the records that get an index entry. It depends only on the records, so appending and scanning produce the same index.
// The zero value is for an empty segment.
type Indexer struct {
	next  int64 // the position from which a record gets an entry
	since int   // records since the last entry
}

// IndexerAt returns an Indexer that gives an entry to the first record at or after a position.
func IndexerAt(pos int64) Indexer { return Indexer{next: pos} }

// Add must be called for each record, with the arguments of NewIndexEntry. It reports whether the record gets an entry.
func (x *Indexer) Add(start, before State, timestamp uint64) (IndexEntry, bool) {
	if before.Pos != SegmentHeaderSize && before.Pos < x.next && x.since < indexRecords {
		x.since++
		return IndexEntry{}, false
	}
	x.next, x.since = before.Pos+IndexInterval, 1
	return NewIndexEntry(start, before, timestamp), true
}

// Resume resets the Indexer to continue an index at a state after its last entry.
func (x *Indexer) Resume(index Index, start, at State) {
	*x = Indexer{}
	if n := len(index); n > 0 {
		x.next = int64(index[n-1].Pos) + IndexInterval
		x.since = int(at.Index - start.Index - uint64(index[n-1].Index))
	}
}

// BuildIndex computes the index of a sealed segment from its headers. The first batch after a corrupt range always gets an entry, so
// that readers find it without crossing that range.
func BuildIndex(f io.ReaderAt, start, end State) (index Index, err error) {
	sc := &Scanner{File: f, State: start, Chained: true, End: end.Pos, HeadersOnly: true}
	var x Indexer
	for {
		before, offsetUnknown := sc.State, sc.OffsetUnknown
		h, _, err := sc.Next()
		switch _, corrupt := errors.AsType[*ScanError](err); {
		case errors.Is(err, io.EOF):
			return index, nil
		case corrupt:
			next, ok, err := sc.Resume(before, Anchors{Start: start, End: end})
			if err != nil || !ok {
				return index, err
			}
			if len(index) == 0 {
				index = append(index, NewIndexEntry(start, start, 0))
			}
			sc, x = next, IndexerAt(next.State.Pos)
			continue
		case err != nil:
			return index, err
		case offsetUnknown && !h.IsData():
			continue // an entry needs the offset
		case offsetUnknown:
			before.Offset = h.Offset
		}
		if e, ok := x.Add(start, before, h.Timestamp); ok {
			index = append(index, e)
		}
	}
}

// IndexKey returns the key that is mixed into the checksum of each index entry, so that the index of one segment is invalid for any
// other. It is the checksum of the segment's header.
func IndexKey(group uint64, start State) uint64 {
	var h [SegmentHeaderSize]byte
	PutSegmentHeader(h[:], group, start)
	return le.Uint64(h[56:])
}

func indexChecksum(key uint64, b []byte) uint32 {
	var in [IndexEntrySize + 4]byte
	copy(in[:], b[:28])
	le.PutUint64(in[28:], key)
	return uint32(xxh3.Hash(in[:]))
}

// AppendIndexEntry encodes an entry. durable promises that the log before its record has been flushed: recovery then reports anything
// that is missing there as corruption.
func AppendIndexEntry(dst []byte, key uint64, e IndexEntry, durable bool) []byte {
	return appendIndexEntry(dst, key, e, 0, durable)
}

func appendIndexEntry(dst []byte, key uint64, e IndexEntry, flags uint32, durable bool) []byte {
	at := len(dst)
	pos := e.Pos
	if durable {
		pos |= flagDurable
	}
	dst = le.AppendUint32(dst, e.Offset)
	dst = le.AppendUint32(dst, e.Index)
	dst = le.AppendUint32(dst, pos)
	dst = le.AppendUint32(dst, e.ControlBytes)
	dst = le.AppendUint64(dst, e.Timestamp)
	dst = le.AppendUint32(dst, flags)
	return le.AppendUint32(dst, indexChecksum(key, dst[at:]))
}

func parseIndexEntry(b []byte, key uint64) (e IndexEntry, flags uint32, durable, ok bool) {
	if le.Uint32(b[28:]) != indexChecksum(key, b) {
		return e, 0, false, false
	}
	pos := le.Uint32(b[8:])
	return IndexEntry{
		Offset: le.Uint32(b), Index: le.Uint32(b[4:]), Pos: pos &^ flagDurable, ControlBytes: le.Uint32(b[12:]), Timestamp: le.Uint64(b[16:]),
	}, le.Uint32(b[24:]), pos&flagDurable != 0, true
}

// AppendTrailer encodes the state after the last record of a sealed segment, which lets recovery skip the segment's records.
func AppendTrailer(dst []byte, key uint64, start, end State, durable bool) []byte {
	dst = appendIndexEntry(dst, key, NewIndexEntry(start, end, 0), flagTrailer, durable)
	at := len(dst)
	dst = le.AppendUint64(dst, end.Chain)
	dst = le.AppendUint64(dst, end.Term)
	dst = le.AppendUint64(dst, end.Generation)
	dst = le.AppendUint32(dst, flagTrailer)
	return le.AppendUint32(dst, indexChecksum(key, dst[at:]))
}

// ParseTrailer decodes the last TrailerSize bytes of an index file. It reports false if they are not a trailer.
func ParseTrailer(b []byte, key uint64, start State) (end State, durable, ok bool) {
	e, flags, durable, ok := parseIndexEntry(b, key)
	second := b[IndexEntrySize:]
	if !ok || flags != flagTrailer || le.Uint32(second[28:]) != indexChecksum(key, second) {
		return end, false, false
	}
	end = e.State(start)
	end.Chain, end.Term, end.Generation = le.Uint64(second), le.Uint64(second[8:]), le.Uint64(second[16:])
	return end, durable, true
}

// IndexFile is the content of an index file.
type IndexFile struct {
	Entries Index
	// Durable is the highest Raft index that an entry marks as flushed.
	Durable uint64
}

// ParseIndex decodes the longest valid prefix of an index file: entries that are intact, ascend, and lie within a segment of the given
// size. It accepts any input, since index files are written without a flush.
func ParseIndex(b []byte, key uint64, start State, size int64) (out IndexFile) {
	var last IndexEntry
	for ; len(b) >= IndexEntrySize; b = b[IndexEntrySize:] {
		e, flags, durable, ok := parseIndexEntry(b, key)
		if !ok {
			break
		}
		if flags == flagTrailer {
			if len(b) >= TrailerSize {
				if end, durable, ok := ParseTrailer(b, key, start); ok && durable {
					out.Durable = max(out.Durable, end.Index)
				}
			}
			break
		}
		// This counts even if the entry lies beyond the end of the segment: it then proves that flushed records are missing.
		if durable {
			out.Durable = max(out.Durable, start.Index+uint64(e.Index))
		}
		first := len(out.Entries) == 0
		if first && (e.Pos != SegmentHeaderSize || e.Index != 0 || e.Offset != 0) ||
			!first && (e.Pos <= last.Pos || e.Index <= last.Index || e.Offset < last.Offset) || int64(e.Pos) > size {
			break
		}
		out.Entries, last = append(out.Entries, e), e
	}
	return out
}
