package segment

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// A salvage turns remains into a log without corruption, in another directory. Every entry keeps its index, term and offsets, so the
// checkpoint stays valid. Holes become gaps and placeholders. That changes the hash chain, so all segments from the first hole on are
// rewritten; the earlier ones are moved. The source is unchanged until the list of those has been stored, which commits the salvage.

// salvagedName has one line with the source, relative to the directory, and one for each segment to take from there.
const salvagedName = "salvaged"

// Salvage describes the log that Remains.Salvage writes.
type Salvage struct {
	Dir       string
	Partition uint32
	// Checkpoint is the body of the checkpoint at Index.
	Index      uint64
	Checkpoint []byte
	// The log ends with entries of Term and Time that take it to at least this purge generation and offset.
	Term, Time, Generation, Offset uint64
	// Lost is the control entry that replaces each lost one without offsets. Last ends the log. Both may be empty.
	Lost, Last []byte
	// AfterRemains is a control entry that precedes the final purge and gaps. It may be empty.
	AfterRemains []byte
}

// reusable returns how many segments need no rewriting. An empty one would share its name with its successor.
func (r *Remains) reusable() int {
	if n := slices.IndexFunc(r.parts, func(p *part) bool { return !p.intact || len(p.spans) == 0 }); n >= 0 {
		return n
	}
	return len(r.parts)
}

// SalvageBytes estimates the disk space that Salvage needs.
func (r *Remains) SalvageBytes() (bytes uint64) {
	for _, p := range r.parts[r.reusable():] {
		for _, s := range p.spans {
			if bytes += uint64(s.to - s.from.Pos); s.hole != nil {
				bytes += s.hole.Entries * record.ControlHeaderSize
			}
		}
	}
	return bytes
}

// Salvage writes the log into an empty, durable directory. The source must not be running. FinishSalvage must follow.
func (r *Remains) Salvage(ctx context.Context, to Salvage) error {
	fs, reused := r.dir.fs, r.reusable()
	w := &salvageWriter{Salvage: to, remains: r, st: r.Start, time: cmp.Or(r.firstTime, to.Time)}
	defer w.endSegment() // after a failure
	source, err := filepath.Rel(to.Dir, cmp.Or(r.dir.path, to.Dir))
	if err != nil {
		return err
	}
	list := []string{source}
	for _, p := range r.parts[:reused] {
		list = append(list, filepath.Join(generationDir("", p.file.gen), filepath.Base(p.file.path)))
		w.start, w.st, w.time = &p.file.start, p.end, cmp.Or(p.end.Timestamp, w.time)
		w.fail(fs.MkdirAll(generationDir(to.Dir, p.file.gen)))
	}
	for _, p := range r.parts[reused:] {
		w.endSegment()
		w.writePart(ctx, p)
	}
	w.endSegment()
	w.writeEnd()
	if w.endSegment(); w.err != nil {
		return w.err
	}
	if err := MarkStart(fs, to.Dir, r.Start.Generation, r.Start.Offset); err != nil {
		return err
	}
	if err := WriteCheckpoint(fs, to.Dir, r.group, to.Index, to.Checkpoint); err != nil {
		return err
	}
	return vfs.ReplaceFile(fs, filepath.Join(to.Dir, salvagedName), []byte(strings.Join(list, "\n")))
}

// FinishSalvage moves the reused segments into a directory, and returns false if no salvage was committed there. It can be repeated.
func FinishSalvage(fs vfs.FS, dir string) (committed bool, err error) {
	text, err := vfs.ReadFile(fs, filepath.Join(dir, salvagedName), math.MaxInt32)
	if vfs.IsNotExist(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if err := fs.SyncDir(dir); err != nil { // a killed process may have left the commit unflushed
		return true, err
	}
	list := strings.Split(string(text), "\n")
	source, generations := filepath.Join(dir, list[0]), []string(nil)
	for _, name := range list[1:] {
		if err := truncateDurably(fs, filepath.Join(source, name+logSuffix), math.MaxInt64); err != nil { // only flushes it
			return true, err
		}
		for _, suffix := range [...]string{indexSuffix, logSuffix} {
			if err := fs.Rename(filepath.Join(source, name+suffix), filepath.Join(dir, name+suffix)); err != nil && !vfs.IsNotExist(err) {
				return true, err
			}
		}
		generations = append(generations, filepath.Dir(name))
	}
	for _, generation := range slices.Compact(generations) {
		for _, parent := range [...]string{dir, source} {
			if err := fs.SyncDir(filepath.Join(parent, generation)); err != nil && !vfs.IsNotExist(err) {
				return true, err
			}
		}
	}
	return true, nil
}

// salvageWriter writes segments without indexes, which Open rebuilds. It keeps its first error, and writes nothing after it.
type salvageWriter struct {
	Salvage

	remains *Remains
	start   *record.State // of the newest segment; nil = there is none
	st      record.State
	time    uint64   // of the newest batch
	file    vfs.File // nil between segments
	out     *bufio.Writer
	err     error
}

func (w *salvageWriter) fail(err error) { w.err = cmp.Or(w.err, err) }

func (w *salvageWriter) write(b []byte) {
	_, err := w.out.Write(b)
	w.fail(err)
}

func (w *salvageWriter) beginSegment() {
	fs, dir := w.remains.dir.fs, generationDir(w.Dir, w.st.Generation)
	repeated := w.start != nil && w.start.Generation == w.st.Generation && w.start.Offset == w.st.Offset
	w.fail(fs.MkdirAll(dir))
	file, err := fs.Create(filepath.Join(dir, segmentName(w.st.Offset, w.st.Index+1, repeated)+logSuffix))
	if w.fail(err); err != nil {
		return
	}
	w.start, w.file, w.out = new(w.st), file, bufio.NewWriterSize(io.NewOffsetWriter(file, 0), record.MaxReadSize)
	var header [record.SegmentHeaderSize]byte
	record.PutSegmentHeader(header[:], w.remains.group, w.st)
	w.write(header[:])
}

func (w *salvageWriter) endSegment() {
	if w.file != nil {
		w.fail(errors.Join(w.out.Flush(), w.file.Sync(), w.file.Close(), w.remains.dir.fs.SyncDir(generationDir(w.Dir, w.start.Generation))))
		w.file = nil
	}
	if w.start != nil && w.start.Generation != w.st.Generation {
		w.st.Offset = 0
	}
}

func (w *salvageWriter) writeEntry(term uint64, data []byte) {
	if w.file == nil && w.err == nil {
		w.beginSegment()
	}
	if w.err != nil {
		return
	}
	e := record.Entry{Index: w.st.Index + 1, Term: term, Data: data}
	var header, padding [record.HeaderSize]byte
	if _, body, control := record.ParseControl(data); control {
		w.st = record.PutControlHeader(header[:], &e, w.st)
		w.write(header[:record.ControlHeaderSize])
		w.write(body)
		w.write(padding[:int(record.ControlLength(int64(len(body))))-record.ControlHeaderSize-len(body)])
	} else {
		w.st, w.time = record.PutDataHeader(header[:], &e, w.st), record.BaseTimestamp(data)
		w.write(header[:])
		w.write(data[record.HeaderSize:])
	}
	if w.st.Sealed || w.st.Generation != w.start.Generation || w.st.Offset-w.start.Offset >= record.MaxKeptSpan {
		w.endSegment()
	}
}

func (w *salvageWriter) writeGap(term, next uint64) {
	at := record.Position{Partition: w.Partition, Offset: w.st.Offset, Timestamp: w.time}
	w.writeEntry(term, record.AppendGap(nil, at, uint32(min(next-w.st.Offset, record.MaxGap))))
}

func (w *salvageWriter) writePurge(term, generation uint64) {
	w.writeEntry(term, record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, generation)))
}

func (w *salvageWriter) writePart(ctx context.Context, p *part) {
	for _, s := range p.spans {
		if s.hole == nil {
			w.fail(w.copyRecords(ctx, p.file, s))
			continue
		}
		for left := s.hole.Entries; left > 0 && w.err == nil; left-- {
			switch h := s.hole; {
			case left == 1 && h.purged != 0:
				w.writePurge(h.term, h.purged)
			case w.st.Offset < h.NextOffset:
				w.writeGap(h.term, h.NextOffset)
			default:
				w.writeEntry(h.term, w.Lost)
			}
		}
	}
}

func (w *salvageWriter) copyRecords(ctx context.Context, f *found, s span) error {
	file, done, err := f.open(w.remains.dir.fs)
	if err != nil {
		return err
	}
	defer done()
	sc := &record.Scanner{File: file, State: s.from, OffsetUnknown: true, End: s.to}
	var scratch []byte
	for sc.State.Pos < s.to && w.err == nil && ctx.Err() == nil {
		switch h, b, err := sc.Next(); {
		case err != nil:
			return record.AsCorruption(f.path+logSuffix, err)
		case record.VerifyBody(b, &h, &scratch) != "":
			return fmt.Errorf("entry %d in %s has changed since it was verified", h.Index, f.path+logSuffix)
		case w.remains.dropsEntry(&h):
			w.writeEntry(h.Term, nil)
		default:
			w.writeEntry(h.Term, record.EntryData(b, &h))
		}
	}
	return ctx.Err()
}

func (w *salvageWriter) writeEnd() {
	term := max(w.Term, w.st.Term)
	if len(w.AfterRemains) > 0 {
		w.writeEntry(term, w.AfterRemains)
	}
	if w.time = max(w.time, w.Time); w.st.Generation < w.Generation {
		w.writePurge(term, w.Generation)
	}
	for w.st.Generation == w.Generation && w.st.Offset < w.Offset && w.err == nil {
		w.writeGap(term, w.Offset)
	}
	w.writeEntry(term, w.Last)
}
