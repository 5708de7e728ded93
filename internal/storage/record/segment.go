package record

import "github.com/zeebo/xxh3"

const (
	// SegmentHeaderSize is the length of the header of a segment, and so the position of its first record.
	SegmentHeaderSize = 64

	// segmentMagic is followed by one byte with the format version.
	segmentMagic   = "WPSEG\x00\x00"
	segmentVersion = 1
)

// State describes the boundary between two records. It has everything that is needed to write or to verify the next one, so a scan can
// begin at any State.
type State struct {
	Index, Term  uint64 // of the previous record
	Offset       uint64 // of the next message
	Chain        uint64 // after the previous record
	Timestamp    uint64 // the highest append time so far in this segment, µs
	Generation   uint64 // the purge generation of the next record
	Pos          int64  // of the next record in the segment
	ControlBytes int64  // of the control records so far in this segment
	Sealed       bool   // the previous record ends the segment
}

// DataBytes returns the size of the data records so far in this segment.
func (s State) DataBytes() int64 { return s.Pos - SegmentHeaderSize - s.ControlBytes }

// After returns the state after the next record.
func (s State) After(h *Header) State {
	s.Index, s.Term, s.Chain, s.Sealed = h.Index, h.Term, h.ChainAfter, h.Kind == KindSeal || h.EndsImage
	s.Pos += h.Length
	switch {
	case h.IsData():
		s.Offset = h.NextOffset()
		s.Timestamp = max(s.Timestamp, h.Timestamp)
	case h.Kind == KindPurge:
		s.Generation = h.Generation
		fallthrough
	default:
		s.ControlBytes += h.Length
	}
	return s
}

// SkipTo returns the state before a later record, when the records in between cannot be read. If that is a control record, which does not
// state an offset, Offset is only a lower bound.
func (s State) SkipTo(h *Header) State {
	if h.IsData() {
		if h.Offset == s.Offset {
			s.ControlBytes += h.Pos - s.Pos // no messages are missing
		}
		s.Offset = h.Offset
	}
	s.Index, s.Term, s.Chain, s.Pos = h.Index-1, h.Term, h.ChainBefore, h.Pos
	return s
}

// PutSegmentHeader writes the header of a segment that begins at a state.
func PutSegmentHeader(b []byte, group uint64, start State) {
	b = b[:SegmentHeaderSize]
	copy(b, segmentMagic)
	b[7] = segmentVersion
	le.PutUint64(b[8:], group)
	le.PutUint64(b[16:], start.Index+1)
	le.PutUint64(b[24:], start.Term)
	le.PutUint64(b[32:], start.Offset)
	le.PutUint64(b[40:], start.Chain)
	le.PutUint64(b[48:], start.Generation)
	le.PutUint64(b[56:], xxh3.Hash(b[:56]))
}

// ParseSegmentHeader returns the group of a segment and the state before its first record, or the reason why the header is invalid. It
// accepts any input, but ignores the version: see CheckSegmentVersion.
func ParseSegmentHeader(b []byte) (group uint64, start State, reason string) {
	switch {
	case len(b) < SegmentHeaderSize:
		return 0, start, "segment header is truncated"
	case string(b[:7]) != segmentMagic:
		return 0, start, "not a segment file"
	case le.Uint64(b[56:]) != xxh3.Hash(b[:56]):
		return 0, start, "segment header does not match its checksum"
	case le.Uint64(b[16:]) == 0:
		return 0, start, "segment header has no first index"
	}
	return le.Uint64(b[8:]), State{
		Index:      le.Uint64(b[16:]) - 1,
		Term:       le.Uint64(b[24:]),
		Offset:     le.Uint64(b[32:]),
		Chain:      le.Uint64(b[40:]),
		Generation: le.Uint64(b[48:]),
		Pos:        SegmentHeaderSize,
	}, ""
}

// CheckSegmentVersion is CheckVersion for the header of a segment.
func CheckSegmentVersion(file string, header []byte) error {
	return CheckVersion(file, header, segmentMagic, segmentVersion)
}

// CheckVersion returns a *VersionError if a file begins with an intact header of another format version. In every version the header has
// 64 bytes, begins with seven bytes of magic and the version, and ends with a checksum. That keeps a newer file from being mistaken for a
// corrupt one. It accepts any input.
func CheckVersion(file string, header []byte, magic string, known uint8) error {
	if len(header) >= 64 && string(header[:7]) == magic && header[7] != known && le.Uint64(header[56:]) == xxh3.Hash(header[:56]) {
		return &VersionError{File: file, Version: header[7], Known: known}
	}
	return nil
}
