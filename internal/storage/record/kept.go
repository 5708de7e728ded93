package record

import (
	"bytes"
	"errors"
	"iter"
	"math"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/wire"
)

// A kept record holds the messages of a range of offsets that survived compaction. Its base offset and count describe the range, so the
// records of an image leave no offset uncovered. A pass wraps it in a control entry of KindKept, which takes no offsets. A restore
// appends it as a data record, which takes the whole range.

// Header fields of a kept record, besides offUnpacked.
const (
	offKeptPass      = offOriginTime
	offKeptEndTerm   = 160
	offKeptTombstone = 168
	offKeptMessages  = 216
	offKeptHidden    = 220
	offKeptTarget    = 232
	offKeptResumed   = 240

	keptFirst      = 1 // flags
	keptLast       = 2
	keptCompressed = 4
)

// MaxKeptSpan is the largest number of offsets that a kept record covers. A segment ends once it covers that many, which keeps the
// relative offsets of its index within 32 bits.
const MaxKeptSpan = math.MaxInt32

// Layout of the header of a run, which its frames follow.
const (
	offRunBase    = 0
	offRunTime    = 8
	offRunOrigin  = 16
	offRunTerm    = 24
	offRunCleaned = 32
	offRunCount   = 40
	offRunLength  = 44
	offRunFlags   = 48
	runHeaderSize = 52

	runAppendTime = 1 // flag
)

// KeptOverhead is the most that a kept or sparse record with one message takes besides its frame.
const KeptOverhead = HeaderSize + runHeaderSize

// Kept describes a kept record. All of it is in the header, which is never encrypted.
type Kept struct {
	Base, Next  uint64 // the range of offsets
	Pass        uint64 // identifies the image: the time at which its pass began
	Time        uint64 // the newest append time in the image up to Next since the last step back, µs
	Tombstone   uint64 // the earliest Run.Cleaned of the tombstones that a later pass may delete; 0 = there are none
	Messages    uint32
	First, Last bool // record of its image
	// Hidden is the number of offsets at the end of the range that follow the last message of the whole image: markers, gaps and aborted
	// messages. If there are any, EndTerm is the term in which the image's last offset was appended.
	Hidden  uint32
	EndTerm uint64
	Target  uint64 // the boundary at which the image will end; 0 = unknown
	Resumed uint64 // when the pass was last resumed, µs; 0 = it was not interrupted before this record
}

// IsKept reports whether the header of a data record is that of a kept record.
func IsKept(header []byte) bool { return len(header) >= HeaderSize && DataKind(header) == dataKindKept }

// KeptOf reads the header of a kept record.
func KeptOf(header []byte) Kept {
	flags := le.Uint32(header[offFlags:])
	return Kept{
		Base: BaseOffset(header), Next: BaseOffset(header) + uint64(MessageCount(header)), Pass: le.Uint64(header[offKeptPass:]),
		Time: BaseTimestamp(header), Tombstone: le.Uint64(header[offKeptTombstone:]),
		Messages: le.Uint32(header[offKeptMessages:]), First: flags&keptFirst != 0, Last: flags&keptLast != 0,
		Hidden: le.Uint32(header[offKeptHidden:]), EndTerm: le.Uint64(header[offKeptEndTerm:]),
		Target: le.Uint64(header[offKeptTarget:]), Resumed: le.Uint64(header[offKeptResumed:]),
	}
}

// endsImage reports whether a header is that of the last kept record of an image.
func endsImage(header []byte) bool { return IsKept(header) && KeptOf(header).Last }

// Run is a sequence of messages with consecutive offsets that were appended in one batch.
type Run struct {
	Base, Time, Origin uint64 // base offset, append time and origin timestamp of that batch
	Term               uint64 // in which it was appended
	Cleaned            uint64 // when the first pass that kept the messages began, µs
	AppendTime         bool   // Kafka's timestamp type is LogAppendTime
	Count              uint32
	Frames             []byte
}

// First returns the offset of the first message.
func (r *Run) First() uint64 { return r.Base + uint64(le.Uint32(r.Frames[offFrameDelta:])) }

// Next returns the offset after the last message.
func (r *Run) Next() uint64 { return r.First() + uint64(r.Count) }

// Messages yields each message, without its id and checksum, together with its frame.
func (r *Run) Messages() iter.Seq2[wire.MessageView, []byte] {
	return func(yield func(wire.MessageView, []byte) bool) {
		for frame := range frames(r.Frames) {
			payload := frameHeaderSize + int(le.Uint32(frame[offFramePayload:]))
			m := wire.MessageView{
				Offset: r.Base + uint64(le.Uint32(frame[offFrameDelta:])), Timestamp: r.Time,
				OriginTimestamp: r.Origin + uint64(le.Uint32(frame[offFrameTime:])),
				Payload:         frame[frameHeaderSize:payload], HeadersBytes: frame[payload:],
			}
			if !yield(m, frame) {
				return
			}
		}
	}
}

// PutBatchHeader makes a wire batch of count consecutive frames of the run, which the caller has copied to batch[HeaderSize:]. It is the
// slice that a consumer would have got from the original batch.
func (r *Run) PutBatchHeader(batch []byte, partition, count uint32, scratch *[]byte) {
	clear(batch[:HeaderSize])
	le.PutUint64(batch[offPartition:], uint64(partition))
	le.PutUint64(batch[offBaseOffset:], r.Base)
	le.PutUint64(batch[offBaseTimestamp:], r.Time)
	le.PutUint64(batch[offOriginTime:], r.Origin)
	le.PutUint64(batch[offBatchLength:], uint64(len(batch)))
	le.PutUint32(batch[offCount:], count)
	le.PutUint64(batch[offChecksum:], BatchChecksum(batch, batch[HeaderSize:], scratch))
}

// frames yields the frames in b, up to the first that is truncated.
func frames(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for n := FrameLength(b); n >= 0 && yield(b[:n]); n = FrameLength(b) {
			b = b[n:]
		}
	}
}

// Runs is the uncompressed content of a kept record.
type Runs []byte

// All yields the runs in order, up to the first that is truncated.
func (b Runs) All() iter.Seq[Run] {
	return func(yield func(Run) bool) {
		for len(b) >= runHeaderSize && uint64(le.Uint32(b[offRunLength:])) <= uint64(len(b)-runHeaderSize) {
			end := runHeaderSize + int(le.Uint32(b[offRunLength:]))
			if !yield(Run{
				Base: le.Uint64(b[offRunBase:]), Time: le.Uint64(b[offRunTime:]), Origin: le.Uint64(b[offRunOrigin:]),
				Term: le.Uint64(b[offRunTerm:]), Cleaned: le.Uint64(b[offRunCleaned:]), AppendTime: b[offRunFlags]&runAppendTime != 0,
				Count: le.Uint32(b[offRunCount:]), Frames: b[runHeaderSize:end],
			}) {
				return
			}
			b = b[end:]
		}
	}
}

// SetTerm overwrites the term of all runs in place.
func (b Runs) SetTerm(term uint64) {
	at := 0
	for run := range b.All() {
		le.PutUint64(b[at+offRunTerm:], term)
		at += runHeaderSize + len(run.Frames)
	}
}

// KeptBuilder encodes kept records. The zero value is ready to use.
type KeptBuilder struct {
	runs   []byte
	runAt  int       // where the last run begins
	fields [6]uint64 // with which its header began
	next   uint64    // its Run.Next
}

// Len returns the uncompressed size of the messages that were added since the last Finish.
func (w *KeptBuilder) Len() int { return len(w.runs) }

// Add adds a message of a run. Offsets must ascend.
func (w *KeptBuilder) Add(of *Run, frame []byte) {
	offset := of.Base + uint64(le.Uint32(frame[offFrameDelta:]))
	fields := [...]uint64{of.Base, of.Time, of.Origin, of.Term, of.Cleaned, 0}
	if len(w.runs) == 0 || offset != w.next || fields != w.fields { // a mirror may have appended the parts of a batch in different terms
		w.runAt = len(w.runs)
		for _, field := range fields {
			w.runs = le.AppendUint64(w.runs, field)
		}
		if w.runs = le.AppendUint32(w.runs, 0); of.AppendTime {
			w.runs[w.runAt+offRunFlags] = runAppendTime
		}
	}
	w.fields, w.next = fields, offset+1
	w.runs = append(le.AppendUint64(w.runs, 0), frame[8:]...) // the checksum would not compress, and the reader can compute it
	run := w.runs[w.runAt:]
	le.PutUint32(run[offRunCount:], le.Uint32(run[offRunCount:])+1)
	le.PutUint32(run[offRunLength:], uint32(len(run)-runHeaderSize))
}

// Neither may create a channel on first use: that would tie it to one synctest bubble, and crash the next. So the encoders are used as
// streams, and the decoder, which is safe for concurrent use, is created at startup.
var (
	keptEncoders = sync.Pool{New: func() any {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(512<<10),
			zstd.WithEncoderCRC(false)) // only invalid options fail
		return e
	}}
	keptDecoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true))
)

// Finish appends the record with the messages that were added to dst, and empties the builder.
func (w *KeptBuilder) Finish(dst []byte, partition uint32, k Kept) []byte {
	start := len(dst)
	out := bytes.NewBuffer(append(dst, make([]byte, HeaderSize)...))
	encoder := keptEncoders.Get().(*zstd.Encoder)
	encoder.ResetContentSize(out, int64(len(w.runs)))
	_, _ = encoder.Write(w.runs) // a buffer does not fail
	_ = encoder.Close()
	encoder.Reset(nil)
	keptEncoders.Put(encoder)
	dst = out.Bytes()
	flags := uint32(keptCompressed)
	if len(dst)-start-HeaderSize >= len(w.runs) {
		dst, flags = append(dst[:start+HeaderSize], w.runs...), 0
	}
	if k.First {
		flags |= keptFirst
	}
	if k.Last {
		flags |= keptLast
	}
	record := dst[start:]
	le.PutUint64(record[offPartition:], uint64(partition))
	le.PutUint64(record[offBaseTimestamp:], k.Time)
	le.PutUint64(record[offKeptPass:], k.Pass)
	le.PutUint64(record[offBatchLength:], uint64(len(record)))
	le.PutUint32(record[offStampKind:], stampKept)
	le.PutUint32(record[offFlags:], flags)
	le.PutUint64(record[offKeptTombstone:], k.Tombstone)
	le.PutUint32(record[offUnpacked:], uint32(len(w.runs)))
	le.PutUint32(record[offKeptMessages:], k.Messages)
	le.PutUint32(record[offKeptHidden:], k.Hidden)
	le.PutUint64(record[offKeptEndTerm:], k.EndTerm)
	le.PutUint64(record[offKeptTarget:], k.Target)
	le.PutUint64(record[offKeptResumed:], k.Resumed)
	setKeptRange(record, k.Base, k.Next)
	w.runs = w.runs[:0]
	return dst
}

// setKeptRange writes the range of an unencrypted kept record, and renews its checksum.
func setKeptRange(record []byte, base, next uint64) {
	le.PutUint64(record[offBaseOffset:], base)
	le.PutUint32(record[offCount:], uint32(next-base))
	le.PutUint64(record[offChecksum:], keptChecksum(record))
}

func keptChecksum(record []byte) uint64 {
	var buf [HeaderSize]byte
	b := append(appendChecksummedFields(buf[:0], record), record[offFlags:offTerm]...)
	b = append(b, record[offExtension:offChainAfter]...)
	return xxh3.Hash(le.AppendUint64(b, xxh3.Hash(record[HeaderSize:])))
}

// ErrMalformedKept means that a kept record matches its checksum, but its body is not what its header describes.
var ErrMalformedKept = errors.New("kept record is malformed")

// VerifyKept checks an unencrypted kept or sparse record: its checksum, and that its messages are those that the header describes.
func VerifyKept(record []byte) error {
	if keptChecksum(record) != le.Uint64(record[offChecksum:]) {
		return wire.ErrInvalidBatchChecksum
	}
	if IsSparse(record) {
		return verifySparse(record)
	}
	if clean := [offFlags - offClient]byte{}; le.Uint32(record[offStampKind:]) != stampKept || [len(clean)]byte(record[offClient:]) != clean {
		return ErrMalformedKept
	}
	_, err := DecodeKept(record)
	return err
}

// DecodeKept returns the runs of a decrypted kept record, in new memory. It checks that they match the header, and computes the
// checksums of the frames, which are not stored.
func DecodeKept(record []byte) (Runs, error) {
	k, size := KeptOf(record), int(UnpackedLength(record))
	if size > MaxSize || k.Next <= k.Base || k.Next-k.Base > MaxKeptSpan || uint64(k.Hidden) > k.Next-k.Base {
		return nil, ErrMalformedKept
	}
	runs := make(Runs, 0, size)
	if le.Uint32(record[offFlags:])&keptCompressed == 0 {
		runs = append(runs, record[HeaderSize:]...)
	} else {
		var err error
		if runs, err = keptDecoder.DecodeAll(record[HeaderSize:], runs); err != nil {
			return nil, ErrMalformedKept
		}
	}
	var next uint64
	left, messages := len(runs), uint32(0)
	for run := range runs.All() {
		if FrameLength(run.Frames) < 0 || run.First() < next || run.Next() > k.Next-uint64(k.Hidden) || run.Next() <= run.Base {
			return nil, ErrMalformedKept
		}
		next, left = run.First(), left-runHeaderSize
		for m, frame := range run.Messages() {
			if m.Offset != next {
				return nil, ErrMalformedKept
			}
			le.PutUint64(frame, xxh3.Hash(frame[8:]))
			next, left, messages = next+1, left-len(frame), messages+1
		}
		if next != run.Next() {
			return nil, ErrMalformedKept
		}
	}
	if len(runs) != size || left != 0 || messages != k.Messages {
		return nil, ErrMalformedKept
	}
	return runs, nil
}

// ExportKept returns a decrypted kept record as it leaves the cluster: without the messages below start, and without the runs that keep
// rejects (nil = none). It may change its argument, and re-encodes the record only if it has to.
func ExportKept(record []byte, start uint64, keep func(*Run) bool) ([]byte, error) {
	k := KeptOf(record)
	if k.Base >= start && keep == nil {
		clear(record[offTerm:offExtension])
		return record, nil
	}
	runs, err := DecodeKept(record)
	if err != nil {
		return nil, err
	}
	var builder KeptBuilder
	k.Base, k.Messages = max(k.Base, start), 0
	k.Hidden = uint32(min(uint64(k.Hidden), k.Next-k.Base))
	for run := range runs.All() {
		if keep != nil && !keep(&run) {
			continue
		}
		for m, frame := range run.Messages() {
			if m.Offset >= start {
				builder.Add(&run, frame)
				k.Messages++
			}
		}
	}
	return builder.Finish(nil, uint32(le.Uint64(record[offPartition:])), k), nil
}
