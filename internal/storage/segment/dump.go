package segment

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// DumpItem is one thing that [Dump] finds: a *[DumpCheckpoint], *[DumpSegment],
// *[DumpRecord] or *[DumpCorruption]. Its String is a line of text; encoded as JSON
// it is an object whose type says what it is.
type DumpItem interface {
	String() string
	// Corrupt reports whether the item is, or has, corruption.
	Corrupt() bool
}

// DumpCheckpoint is a checkpoint file.
type DumpCheckpoint struct {
	Type string `json:"type"` // "checkpoint"
	File string `json:"file"`
}

// DumpSegment is a segment file. After its name and size all is from its
// header, and missing when that is corrupt.
type DumpSegment struct {
	Type       string `json:"type"` // "segment"
	File       string `json:"file"`
	Bytes      int64  `json:"bytes"`
	Corruption string `json:"damage,omitempty"`
	*DumpHeader
}

// DumpHeader is what a segment's header says.
type DumpHeader struct {
	Group      uint64 `json:"group"`
	Generation uint64 `json:"generation"`
	First      uint64 `json:"first_index"`
	TermBefore uint64 `json:"term_before"`
	Offset     uint64 `json:"offset"`
	Chain      string `json:"chain"` // hexadecimal
}

// DumpRecord is a record.
type DumpRecord struct {
	Type     string `json:"type"` // "record"
	Position int64  `json:"position"`
	Index    uint64 `json:"index"`
	Term     uint64 `json:"term"`
	Kind     string `json:"kind"`
	Bytes    int64  `json:"bytes"`
	*DumpData
	Generation *uint64 `json:"generation,omitempty"` // of a purge
	Chain      string  `json:"chain"`                // after the record, hexadecimal
	Corruption string  `json:"damage,omitempty"`     // of its body
}

// DumpData is what only data records have.
type DumpData struct {
	Offset    uint64 `json:"offset"`
	Count     uint32 `json:"count"`
	Timestamp uint64 `json:"timestamp"` // microseconds since 1970
	Client    string `json:"client_id"` // hexadecimal
	Request   uint64 `json:"request"`
	User      uint32 `json:"user_id"`
	Flags     uint32 `json:"flags"`
	Key       string `json:"key_id,omitempty"` // of an encrypted batch, hexadecimal
	// RecordKind is the kind in the stamp, unless that is 1, an Iggy batch.
	RecordKind uint16        `json:"record_kind,omitempty"`
	Producer   *DumpProducer `json:"producer,omitempty"`
	// Transaction is the number of the transaction that a batch belongs to, or that a marker ends.
	Transaction uint64 `json:"transaction,omitempty,string"`
	// Marker is "commit", "abort" or "gap" for a record without messages.
	Marker string `json:"marker,omitempty"`
	// Survivors is the number of messages in a kept or sparse record, whose Offset and Count are the range that it covers.
	Survivors *uint32 `json:"survivors,omitempty"`
	// SourceEpoch is the leader epoch of a mirrored record at its source.
	SourceEpoch *int32 `json:"source_epoch,omitempty"`
	// Codec and PlainBytes describe a compressed batch.
	Codec      string `json:"codec,omitempty"`
	PlainBytes uint32 `json:"plain_bytes,omitempty"`
}

// DumpProducer identifies a batch of an idempotent producer, or the producer of a marker, whose sequence is 0.
type DumpProducer struct {
	ID       uint64 `json:"id,string"`
	Epoch    uint16 `json:"epoch"`
	Sequence uint32 `json:"sequence"`
}

// DumpCorruption is a place in the segment before it where no valid record is.
type DumpCorruption struct {
	Type       string `json:"type"` // "damage"
	Position   int64  `json:"position"`
	Corruption string `json:"damage"`
}

// Corrupt is false: a checkpoint's content is not looked at.
func (c *DumpCheckpoint) Corrupt() bool { return false }

// Corrupt reports whether the header is corrupt.
func (s *DumpSegment) Corrupt() bool { return s.Corruption != "" }

// Corrupt reports whether the body is corrupt.
func (r *DumpRecord) Corrupt() bool { return r.Corruption != "" }

// Corrupt is true.
func (d *DumpCorruption) Corrupt() bool { return true }

func (c *DumpCheckpoint) String() string { return "checkpoint " + c.File }

func (s *DumpSegment) String() string {
	if s.DumpHeader == nil {
		return fmt.Sprintf("segment %s bytes=%d DAMAGE: %s", s.File, s.Bytes, s.Corruption)
	}
	return fmt.Sprintf("segment %s bytes=%d group=%d generation=%d first=%d term-before=%d offset=%d chain=%s",
		s.File, s.Bytes, s.Group, s.Generation, s.First, s.TermBefore, s.Offset, s.Chain)
}

func (r *DumpRecord) String() string {
	b := fmt.Appendf(nil, "  %d index=%d term=%d %s bytes=%d", r.Position, r.Index, r.Term, r.Kind, r.Bytes)
	if d := r.DumpData; d != nil {
		b = fmt.Appendf(b, " offset=%d count=%d time=%d client=%s request=%d user=%d flags=%d",
			d.Offset, d.Count, d.Timestamp, d.Client, d.Request, d.User, d.Flags)
		if d.RecordKind != 0 {
			b = fmt.Appendf(b, " record-kind=%d", d.RecordKind)
		}
		if d.Codec != "" {
			b = fmt.Appendf(b, " codec=%s plain-bytes=%d", d.Codec, d.PlainBytes)
		}
		if d.Survivors != nil {
			b = fmt.Appendf(b, " survivors=%d", *d.Survivors)
		}
		if d.SourceEpoch != nil {
			b = fmt.Appendf(b, " source-epoch=%d", *d.SourceEpoch)
		}
		if p := d.Producer; p != nil {
			b = fmt.Appendf(b, " producer=%d epoch=%d sequence=%d", p.ID, p.Epoch, p.Sequence)
		}
		if d.Transaction != 0 {
			b = fmt.Appendf(b, " transaction=%d", d.Transaction)
		}
		if d.Marker != "" {
			b = fmt.Appendf(b, " marker=%s", d.Marker)
		}
		if d.Key != "" {
			b = fmt.Appendf(b, " encrypted key=%s", d.Key)
		}
	}
	if r.Generation != nil {
		b = fmt.Appendf(b, " generation=%d", *r.Generation)
	}
	b = fmt.Appendf(b, " chain=%s", r.Chain)
	if r.Corruption != "" {
		b = fmt.Appendf(b, " DAMAGE: %s", r.Corruption)
	}
	return string(b)
}

func (d *DumpCorruption) String() string {
	return fmt.Sprintf("  %d DAMAGE: %s", d.Position, d.Corruption)
}

// Dump visits the checkpoints, segment headers and records of a log directory,
// and its corruption. After a corrupt record it looks for the next valid one and
// goes on there. It only reads, and works beside a running server (whose last
// record may then show as cut short). It ends with the first error of visit.
func Dump(fs vfs.FS, dir string, visit func(DumpItem) error) error {
	listed := List(fs, dir)
	checkpoints, err := listed.checkpoints()
	if err != nil {
		return err
	}
	for _, index := range checkpoints {
		if err := visit(&DumpCheckpoint{"checkpoint", CheckpointName(index)}); err != nil {
			return err
		}
	}
	files, err := listed.segments()
	if err != nil {
		return err
	}
	var before *record.State
	for _, f := range files {
		if err := f.readHeader(fs, anyGroup); err != nil {
			return err
		}
		if before, err = dumpSegment(fs, dir, f, before, visit); err != nil {
			return err
		}
	}
	return nil
}

// dumpSegment visits one file. It returns the state after it, or nil when
// that is not known.
func dumpSegment(fs vfs.FS, dir string, f *found, before *record.State, visit func(DumpItem) error) (*record.State, error) {
	name, err := filepath.Rel(dir, f.path+logSuffix)
	if err != nil {
		name = f.path + logSuffix
	}
	segment := &DumpSegment{Type: "segment", File: name, Bytes: f.size, Corruption: f.reason}
	if f.reason != "" {
		return nil, visit(segment)
	}
	file, err := fs.OpenFile(f.path+logSuffix, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var h [record.SegmentHeaderSize]byte
	if _, err := file.ReadAt(h[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	segment.DumpHeader = dumpHeader(le.Uint64(h[8:]), f.start)
	if err := visit(segment); err != nil {
		return nil, err
	}
	if before != nil {
		want := *before
		if want.Generation != f.start.Generation {
			want.Offset = 0
		}
		if want.Index != f.start.Index || want.Chain != f.start.Chain || want.Term != f.start.Term || want.Offset != f.start.Offset {
			if err := visit(&DumpCorruption{"damage", 0,
				fmt.Sprintf("does not continue the previous segment, which ends with index %d offset %d chain %016x",
					want.Index, want.Offset, want.Chain)}); err != nil {
				return nil, err
			}
		}
	}
	idx, err := readIndex(fs, f.path+indexSuffix, f.key, f.start, f.size)
	if err != nil {
		return nil, err
	}
	return dumpRecords(file, f.size, record.Anchors{Start: f.start, Index: idx.Entries}, visit)
}

// DumpCopy is Dump for a segment outside a log directory: the first size bytes of a file.
func DumpCopy(file io.ReaderAt, name string, size int64, visit func(DumpItem) error) error {
	var h [record.SegmentHeaderSize]byte
	n, err := file.ReadAt(h[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	group, start, reason := record.ParseSegmentHeader(h[:n])
	segment := &DumpSegment{Type: "segment", File: name, Bytes: size, Corruption: reason}
	if reason != "" {
		return visit(segment)
	}
	segment.DumpHeader = dumpHeader(group, start)
	if err = visit(segment); err == nil {
		_, err = dumpRecords(file, size, record.Anchors{Start: start}, visit)
	}
	return err
}

func dumpHeader(group uint64, start record.State) *DumpHeader {
	return &DumpHeader{
		Group: group, Generation: start.Generation, First: start.Index + 1, TermBefore: start.Term, Offset: start.Offset,
		Chain: hex64(start.Chain),
	}
}

// dumpRecords visits the records of a segment, and returns what dumpSegment does.
func dumpRecords(file io.ReaderAt, size int64, known record.Anchors, visit func(DumpItem) error) (*record.State, error) {
	sc := &record.Scanner{File: file, State: known.Start, Chained: true, End: size}
	var scratch []byte
	for {
		at := sc.State
		r, b, err := sc.Next()
		if errors.Is(err, io.EOF) {
			end := sc.State
			return &end, nil
		}
		var broken *record.ScanError
		if errors.As(err, &broken) {
			next, ok, err := sc.Resume(at, known)
			if err != nil {
				return nil, err
			}
			damage := &DumpCorruption{"damage", at.Pos, broken.Reason}
			if !ok {
				damage.Corruption += fmt.Sprintf("; no valid record in the remaining %d bytes", size-at.Pos)
				return nil, visit(damage)
			}
			if err := visit(damage); err != nil {
				return nil, err
			}
			sc = next
			continue
		}
		if err != nil {
			return nil, err
		}
		if err := visit(dumpRecord(&r, b, record.VerifyBody(b, &r, &scratch))); err != nil {
			return nil, err
		}
	}
}

func dumpRecord(r *record.Header, b []byte, damage string) *DumpRecord {
	out := &DumpRecord{
		Type: "record", Position: r.Pos, Index: r.Index, Term: r.Term, Kind: r.Kind.String(), Bytes: r.Length,
		Chain: hex64(r.ChainAfter), Corruption: damage,
	}
	if r.Kind == record.KindKept && r.BodyLength >= record.HeaderSize {
		b = b[record.ControlHeaderSize:]
	}
	if r.IsData() || r.Kind == record.KindKept && r.BodyLength >= record.HeaderSize {
		o := record.GetOrigin(b)
		if r.Packed || r.Marker {
			o.ClientLo, o.ClientHi = 0, 0 // these bytes hold the producer
		}
		out.DumpData = &DumpData{
			Offset: record.BaseOffset(b), Count: record.MessageCount(b), Timestamp: record.BaseTimestamp(b),
			Client:  hex64(o.ClientHi) + hex64(o.ClientLo),
			Request: o.Request, User: o.User, Flags: o.Flags,
		}
		if id, encrypted := record.KeyOf(b); encrypted {
			out.Key = id.String()
		}
		if kind := record.DataKind(b); kind != record.DataKindBatch {
			out.RecordKind = kind
		}
		if r.Compressed {
			out.Codec, out.PlainBytes = compressed.CodecOf(b).String(), r.UnpackedLength
		}
		if epoch := record.SourceEpoch(b); epoch >= 0 {
			out.SourceEpoch = &epoch
		}
		if record.IsKept(b) || r.Sparse {
			out.Survivors = new(record.KeptOf(b).Messages)
		}
		if s, _, ok := record.SequenceOf(b); ok {
			out.Producer = &DumpProducer{s.Producer, s.Epoch, s.First}
		}
		out.describeTransaction(b)
	}
	if r.Kind == record.KindPurge {
		out.Generation = &r.Generation
	}
	return out
}

// describeTransaction fills in the fields of a transactional batch, a marker or a gap.
func (d *DumpData) describeTransaction(header []byte) {
	switch _, number, transactional := record.TransactionOf(header); {
	case transactional:
		d.Transaction = uint64(number)
	case record.IsGap(header):
		d.Marker = "gap"
	case record.IsMarker(header):
		m := record.MarkerOf(header)
		d.Producer = &DumpProducer{ID: uint64(m.Producer.ID), Epoch: uint16(m.Producer.Epoch)}
		if d.Transaction, d.Marker = uint64(m.Number), "abort"; m.Commit {
			d.Marker = "commit"
		}
	}
}

func hex64(v uint64) string { return fmt.Sprintf("%016x", v) }
