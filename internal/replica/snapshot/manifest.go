package snapshot

import (
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Manifest lists the contents of a snapshot: a checkpoint and the log up to its index. It is the payload of raft's snapshot message.
//
//	 0  8  magic "WPMANI\0\1" (last byte = format version)
//	 8  8  group
//	16  8  index of the checkpoint
//	24  8  term of the entry there
//	32  8  length of the checkpoint's body
//	40  8  XXH3-64 of it
//	48  4  number of segments
//	52  4  zero
//	56  n  72 each: purge generation, base offset, first index, last index, term before, chain before, chain after,
//	       length, flags (1 = the name has the first index); the last one ends at the index of the checkpoint
//	..  8  XXH3-64 of everything before
//
// The chain values identify the content: the chain hashes all entry headers, which contain the checksums of the bodies. A manifest is
// therefore built without reading the log, and still verifies every byte of a download.
type Manifest struct {
	Group           group.ID
	Index, Term     uint64
	CheckpointBytes int64
	CheckpointSum   uint64
	Pieces          []segment.SnapshotFile
}

const (
	manifestMagic  = 0x01_00_49_4e_41_4d_50_57 // "WPMANI\0\1" read little-endian
	manifestHeader = 56
	manifestPiece  = 72
	// maxIndex is the limit that package replica applies to indexes in raft messages.
	maxIndex = 1 << 62
	// maxPieces allows for a petabyte in segments of the default size.
	maxPieces = 1 << 20
	// maxPieceBytes bounds a segment, whose positions have 31 bits.
	maxPieceBytes = 1 << 32
	// maxCheckpoint bounds the body of a checkpoint.
	maxCheckpoint = 1 << 30
)

// Encode returns the binary form of the manifest.
func (m *Manifest) Encode() []byte {
	b := make([]byte, manifestHeader, manifestHeader+manifestPiece*len(m.Pieces)+8)
	le.PutUint64(b, manifestMagic)
	le.PutUint64(b[8:], uint64(m.Group))
	le.PutUint64(b[16:], m.Index)
	le.PutUint64(b[24:], m.Term)
	le.PutUint64(b[32:], uint64(m.CheckpointBytes))
	le.PutUint64(b[40:], m.CheckpointSum)
	le.PutUint32(b[48:], uint32(len(m.Pieces)))
	for i := range m.Pieces {
		p := &m.Pieces[i]
		flags := uint64(0)
		if p.Repeated {
			flags = 1
		}
		for _, v := range [...]uint64{p.Generation, p.BaseOffset, p.First, p.Last, p.Term, p.Before, p.Chain, uint64(p.Length), flags} {
			b = le.AppendUint64(b, v)
		}
	}
	return le.AppendUint64(b, xxh3.Hash(b))
}

// segmentBytes returns the size of all segments.
func (m *Manifest) segmentBytes() (n int64) {
	for _, p := range m.Pieces {
		n += p.Length
	}
	return n
}

var errManifest = errors.New("malformed manifest")

// DecodeManifest parses and validates a manifest.
func DecodeManifest(b []byte) (*Manifest, error) {
	bad := func(format string, args ...any) (*Manifest, error) {
		return nil, fmt.Errorf("%w: %s", errManifest, fmt.Sprintf(format, args...))
	}
	switch {
	case len(b) < manifestHeader+8:
		return bad("%d bytes", len(b))
	case le.Uint64(b) != manifestMagic:
		return bad("unknown format")
	case le.Uint64(b[len(b)-8:]) != xxh3.Hash(b[:len(b)-8]):
		return bad("checksum mismatch")
	}
	n := le.Uint32(b[48:])
	if n == 0 || n > maxPieces || uint64(len(b)) != manifestHeader+8+manifestPiece*uint64(n) {
		return bad("%d segments in %d bytes", n, len(b))
	}
	m := &Manifest{
		Group: group.ID(le.Uint64(b[8:])), Index: le.Uint64(b[16:]), Term: le.Uint64(b[24:]),
		CheckpointBytes: int64(le.Uint64(b[32:])), CheckpointSum: le.Uint64(b[40:]),
	}
	if m.Index == 0 || m.Index >= maxIndex || m.CheckpointBytes < 0 || m.CheckpointBytes > maxCheckpoint {
		return bad("index %d, checkpoint of %d bytes", m.Index, m.CheckpointBytes)
	}
	at := manifestHeader
	next := func() uint64 {
		v := le.Uint64(b[at:])
		at += 8
		return v
	}
	for i := range int(n) {
		p := segment.SnapshotFile{
			Generation: next(), BaseOffset: next(), First: next(), Last: next(), Term: next(),
			Before: next(), Chain: next(), Length: int64(next()), Repeated: next() == 1,
		}
		switch {
		case p.First == 0 || p.First > m.Index+1 || p.Last < p.First-1 || p.Last > m.Index:
			return bad("segment %d has the invalid index range %d to %d", i, p.First, p.Last)
		case p.Length < record.SegmentHeaderSize || p.Length > maxPieceBytes:
			return bad("segment %d has %d bytes", i, p.Length)
		case i > 0 && (p.First != m.Pieces[i-1].Last+1 || p.Before != m.Pieces[i-1].Chain || p.Generation < m.Pieces[i-1].Generation):
			return bad("segment %d does not continue the previous segment", i)
		}
		m.Pieces = append(m.Pieces, p)
	}
	if last := m.Pieces[n-1].Last; last != m.Index {
		return bad("the log ends at index %d, the checkpoint at %d", last, m.Index)
	}
	return m, nil
}

// ManifestOf returns the manifest of a snapshot that was sent to a group.
func ManifestOf(snap *raftpb.Snapshot, id group.ID) (*Manifest, error) {
	m, err := DecodeManifest(snap.GetData())
	if meta := snap.GetMetadata(); err == nil && (m.Group != id || m.Index != meta.GetIndex() || m.Term != meta.GetTerm()) {
		return nil, fmt.Errorf("%w: group, index or term differs from the snapshot's", errManifest)
	}
	return m, err
}

// fetching returns the first entry of the segment that a download fetches or verifies when it has some bytes left.
func (m *Manifest) fetching(left int64) (first uint64) {
	later := m.segmentBytes()
	for _, p := range m.Pieces {
		if first, later = p.First, later-p.Length; later <= left {
			break
		}
	}
	return first
}
