package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// found is a segment file that recovery looks at.
type found struct {
	path    string // without suffix
	gen     uint64
	offset  uint64
	first   uint64   // from the name, 0 without
	marked  uint64   // the start mark of its generation
	file    vfs.File // of the newest segment, which stays open for the log; else nil
	size    int64
	reason  string // why the header is not valid
	broken  bool   // it is not whole
	readErr error  // it is unreadable
	start   record.State
	key     uint64
	trailer record.State // what the index tells of the end
	sealed  bool         // trailer is valid and fits the file
	idx     record.IndexFile
	hasIdx  bool

	end   record.State
	saved int
}

// generations gives the directories of the purge generations, also those without a file.
func (d Dir) generations(yield func(gen uint64, path string) bool) {
	for _, g := range d.Entries {
		gen, err := strconv.ParseUint(g.Name, 10, 64)
		if err == nil && g.Dir && strconv.FormatUint(gen, 10) == g.Name && !yield(gen, filepath.Join(d.path, g.Name)) {
			return
		}
	}
}

// segments returns the segment files in their order.
func (d Dir) segments() ([]*found, error) {
	var out []*found
	for gen, path := range d.generations {
		files, err := d.fs.List(path)
		if err != nil {
			return nil, err
		}
		marked := markedStart(files)
		for _, f := range files {
			offset, first, ok := parseSegmentName(f.Name)
			if !ok || f.Dir {
				continue
			}
			out = append(out, &found{
				path: filepath.Join(path, strings.TrimSuffix(f.Name, logSuffix)),
				gen:  gen, offset: offset, first: first, marked: marked,
			})
		}
	}
	slices.SortFunc(out, func(a, b *found) int {
		return cmp.Or(cmp.Compare(a.gen, b.gen), cmp.Compare(a.offset, b.offset), cmp.Compare(a.first, b.first))
	})
	return out, d.Err
}

// open gives the file for reading, until done is called.
func (f *found) open(fs vfs.FS) (file vfs.File, done func(), err error) {
	if f.file != nil {
		return f.file, func() {}, nil
	}
	file, err = fs.OpenFile(f.path+logSuffix, os.O_RDONLY)
	return file, func() { _ = file.Close() }, err // nothing was written
}

// readHeader reads the header of a segment file.
func (f *found) readHeader(fs vfs.FS, group uint64) error {
	file, done, err := f.open(fs)
	if err != nil {
		return err
	}
	defer done()
	if f.size, err = file.Size(); err != nil {
		return err
	}
	var b [record.SegmentHeaderSize]byte
	n := min(record.SegmentHeaderSize, f.size)
	if f.readErr, err = record.ReadZeroFilled(file, b[:n], 0); err != nil {
		return err
	}
	if err := record.CheckSegmentVersion(f.path+logSuffix, b[:n]); err != nil {
		return err
	}
	g, st, reason := record.ParseSegmentHeader(b[:n])
	f.broken = reason != ""
	switch {
	case f.readErr != nil:
		reason = "segment header is unreadable: " + f.readErr.Error()
	case reason != "":
	case group != anyGroup && g != group:
		reason = fmt.Sprintf("segment of group %d", g)
	case st.Generation != f.gen || st.Offset != f.offset || f.first != 0 && st.Index+1 != f.first:
		reason = "segment header does not match the file name"
	}
	f.reason, f.start, f.end = reason, st, st
	f.key = record.IndexKey(g, st)
	return nil
}

// anyGroup is for tools that look at a directory without knowing its group.
const anyGroup = ^uint64(0)

// recovery is one run of Open.
type recovery struct {
	l        *Log
	verified uint64
	// durable is the highest index that was flushed for certain.
	durable uint64
	files   []*found
	out     Recovery
	scratch []byte
}

// Open opens the log, whose directory is made by the first write when it is
// missing. The index verified is the highest one that a durable checkpoint
// covers (0 without one): entries up to it must be there and whole, and count
// as committed and applied. Corruption is a *record.CorruptionError, and changes nothing on
// the disk; so is a *record.VersionError. The caller holds the lock of the node's directory.
func (d Dir) Open(o Options, verified uint64) (*Log, Recovery, error) {
	l := &Log{fs: d.fs, dir: d.path, o: o.withDefaults(), committed: verified, applied: verified}
	l.checkpointed, l.dirtyPath = verified, true
	l.inRound = l.o.Handles.volume.next()
	r := &recovery{l: l, verified: verified, durable: verified}
	if err := r.run(d); err != nil {
		for _, s := range l.segs {
			l.o.Handles.drop(s)
		}
		return nil, r.out, fmt.Errorf("open log of group %d: %w", o.Group, err)
	}
	l.unreadable = r.out.Unreadable
	l.written, l.evictable = l.active().end.Index, l.active().end.Index
	l.showPurges(l.applied)
	l.publishSealed()
	r.out.FirstIndex, r.out.LastIndex = l.segs[0].firstIndex(), l.active().end.Index
	return l, r.out, nil
}

func (r *recovery) run(d Dir) error {
	err := r.l.inheritGuard(d)
	if err != nil {
		return err
	}
	if r.files, err = d.segments(); err != nil {
		return err
	}
	if len(r.files) > 0 {
		newest := r.files[len(r.files)-1]
		if newest.file, err = d.fs.OpenFile(newest.path+logSuffix, os.O_RDWR); err != nil {
			return err
		}
		defer func() {
			if newest.file != nil { // the log has not taken it
				_ = newest.file.Close()
			}
		}()
	}
	for i, f := range r.files {
		if err := f.readHeader(r.l.fs, r.l.o.Group); err != nil {
			return err
		}
		if f.reason != "" {
			continue
		}
		if err := r.readHints(f, i == len(r.files)-1); err != nil {
			return err
		}
	}
	if r.l.o.Unflushed {
		if err := r.restoreLostWrites(); err != nil {
			return err
		}
	}
	b, at, err := r.walk()
	if err != nil {
		return err
	}
	if b != nil {
		if err := r.judge(at, b); err != nil {
			return err
		}
	}
	if err := r.complete(b, at); err != nil {
		return err
	}
	if b != nil {
		if err := r.cut(at, b); err != nil {
			return err
		}
	}
	return r.build(d)
}

// readHints reads what the index files tell: the end of sealed segments, the
// entries of the last one, and what was flushed.
func (r *recovery) readHints(f *found, last bool) error {
	if !last {
		end, durable, ok, err := readTrailer(r.l.fs, f.path+indexSuffix, f.key, f.start)
		if err != nil {
			return err
		}
		f.trailer, f.sealed = end, ok && end.Pos == f.size
		if f.sealed {
			if durable {
				r.durable = max(r.durable, end.Index)
			}
			return nil
		}
	}
	return r.loadIndex(f)
}

func (r *recovery) loadIndex(f *found) error {
	if f.hasIdx {
		return nil
	}
	var err error
	if f.idx, err = readIndex(r.l.fs, f.path+indexSuffix, f.key, f.start, f.size); err != nil {
		return err
	}
	f.hasIdx = true
	r.durable = max(r.durable, f.idx.Durable)
	if len(f.idx.Entries) == 0 && f.size > record.SegmentHeaderSize {
		r.out.Rebuilt++
	}
	return nil
}

// walk follows the log from file to file. It stops at the first place where it
// does not continue, and returns that break and the file it is in; the file's
// end is the state before the break.
func (r *recovery) walk() (*record.ScanError, int, error) {
	var st record.State
	for i, f := range r.files {
		reason := f.reason
		if reason == "" && i > 0 {
			reason = r.continues(r.files[i-1], f)
		}
		if reason != "" {
			b := &record.ScanError{Index: st.Index + 1, Reason: reason, Cause: f.readErr}
			if passed, err := r.passHeader(i, b); !passed || err != nil {
				return b, i, err
			}
		}
		last := i == len(r.files)-1
		if f.sealed && !last && (r.l.o.SameBoot || f.trailer.Index <= r.durable) {
			f.end = f.trailer
		} else if b, err := r.walkFile(i); b != nil || err != nil {
			return b, i, err
		}
		st = f.end
	}
	return nil, len(r.files), nil
}

// continues tells why a segment does not continue the one before, or "".
func (r *recovery) continues(prev, f *found) string {
	want, _ := r.l.ended(prev.start, prev.end)
	got := f.start
	switch {
	case got.Index != want.Index:
		return fmt.Sprintf("segment begins with index %d after %d", got.Index+1, want.Index)
	case got.Chain != want.Chain || got.Term != want.Term:
		return "segment does not continue the chain"
	case got.Offset != want.Offset || got.Generation != want.Generation:
		return "segment begins with an unexpected offset or generation"
	}
	return ""
}

// walkFile walks the records of a file from the nearest place before which
// everything is known to be whole, and leaves its end and index in f.
func (r *recovery) walkFile(at int) (*record.ScanError, error) {
	f := r.files[at]
	if err := r.loadIndex(f); err != nil {
		return nil, err
	}
	file, done, err := f.open(r.l.fs)
	if err != nil {
		return nil, err
	}
	defer done()
	// Bodies are checked after the bound; before it only headers, from the
	// last index entry that is not after it.
	bound := r.durable
	entries := f.idx.Entries
	if r.l.o.SameBoot && len(entries) > 0 {
		// Everything before an index entry was written before it.
		bound = max(bound, f.start.Index+uint64(entries[len(entries)-1].Index))
	}
	n := len(entries)
	for {
		b, again, err := r.walkFrom(at, file, entries, &n, bound)
		if !again {
			return b, err
		}
		n--
	}
}

// walkFrom walks a file from the last of the first n index entries that has its
// record and is not after the bound. n becomes the number of entries up to
// it. It asks for another try from an earlier entry when the very first record
// is broken: then chain and term before it are not known.
func (r *recovery) walkFrom(at int, file vfs.File, entries record.Index, n *int, bound uint64) (b *record.ScanError, again bool,
	err error) {
	f := r.files[at]
	st, chained := f.start, true
	for ; *n > 0; *n-- {
		e := entries[*n-1]
		if f.start.Index+uint64(e.Index) > bound {
			continue
		}
		// An entry can be older than a cut of the log, or garbage that passed for one.
		if record.NewHeaderScanner(file, f.size).Probe(e.State(f.start)) {
			if e.Index > 0 {
				st, chained = e.State(f.start), false
			}
			break
		}
	}
	// Entries further on are kept when the walk meets their records.
	ahead := entries[*n:]
	f.saved = *n
	f.idx.Entries = slices.Clone(entries[:*n])
	var x record.Indexer
	x.Resume(f.idx.Entries, f.start, st)
	from := st.Pos
	end := f.size
	if at < len(r.files)-1 && f.trailer.Chain == r.files[at+1].start.Chain {
		end = max(end, f.trailer.Pos) // the file may be cut short
	}
	sc := &record.Scanner{File: file, State: st, Chained: chained, End: end}
	sc.HeadersOnly = st.Index < bound
	for {
		before := sc.State
		if sc.HeadersOnly && before.Index >= bound {
			sc = &record.Scanner{File: file, State: before, Chained: sc.Chained, OffsetUnknown: sc.OffsetUnknown, End: sc.End}
		}
		chained, lost := sc.Chained, sc.OffsetUnknown
		r.out.EndUnknown = r.out.EndUnknown && lost // a batch or the next segment states the offset
		rec, body, err := sc.Next()
		if err == nil && !sc.HeadersOnly {
			if reason := record.VerifyBody(body, &rec, &r.scratch); reason != "" {
				err = &record.ScanError{Pos: before.Pos, Index: rec.Index, Reason: reason, Complete: true}
			}
		}
		var broken *record.ScanError
		switch {
		case err == nil:
		case errors.Is(err, io.EOF):
			f.end = sc.State
			r.out.Walked += f.end.Pos - from
			if lost {
				return nil, false, r.endWithoutOffset(at)
			}
			return nil, false, nil
		case errors.As(err, &broken):
			f.end = before
			r.out.Walked += f.end.Pos - from
			if !chained {
				return broken, true, nil
			}
			next, err := r.pass(at, sc, broken, entries)
			if next == nil || err != nil {
				return broken, false, err
			}
			if next != sc {
				// Whoever looks for what is after the corruption begins there.
				if len(f.idx.Entries) == 0 {
					f.idx.Entries = append(f.idx.Entries, record.NewIndexEntry(f.start, f.start, 0))
				}
				x = record.IndexerAt(next.State.Pos)
				mayHoldBatch := next.State.Pos-before.Pos >= record.HeaderSize
				r.out.EndUnknown = r.out.EndUnknown || mayHoldBatch
			}
			sc, from = next, next.State.Pos
			continue
		default:
			return nil, false, err
		}
		if lost {
			if !rec.IsData() {
				continue // an entry has the offset
			}
			before.Offset = rec.Offset
		}
		if before.Pos == from && len(f.idx.Entries) > 0 && int64(f.idx.Entries[len(f.idx.Entries)-1].Pos) == from {
			continue // has its entry
		}
		if e, ok := x.Add(f.start, before, rec.Timestamp); ok {
			f.idx.Entries = append(f.idx.Entries, e)
			if len(ahead) > 0 && f.saved == len(f.idx.Entries)-1 && ahead[0] == e {
				ahead, f.saved = ahead[1:], f.saved+1
			}
		}
	}
}

// pass returns the scanner that goes on after corruption, nil when it is none, or
// must not be passed over, or has nothing after.
func (r *recovery) pass(at int, sc *record.Scanner, b *record.ScanError, entries record.Index) (*record.Scanner, error) {
	if damaged, err := r.passes(at, b); !damaged || err != nil {
		return nil, err
	}
	if sc.State.Pos > b.Pos {
		return sc, nil // only the body, which was read
	}
	known := record.Anchors{Start: r.files[at].start, Index: entries}
	if r.files[at].sealed {
		known.End = r.files[at].trailer
	}
	file := &watchedFile{ReaderAt: sc.File} // the search skips unreadable pages
	search := record.Scanner{File: file, End: sc.End, HeadersOnly: sc.HeadersOnly}
	next, ok, err := search.Resume(sc.State, known)
	if err != nil || !ok && at == len(r.files)-1 {
		return nil, err
	}
	err = r.passReadError(at, b, cmp.Or(b.Cause, file.unreadable))
	if err != nil {
		return nil, err
	}
	if ok {
		next.File = sc.File
		return next, nil
	}
	// The next segment says how this one ended.
	end := r.files[at+1].start
	end.Pos, end.ControlBytes, end.Timestamp = sc.End, sc.State.ControlBytes, sc.State.Timestamp
	end, err = r.estimateEnd(at, end)
	return &record.Scanner{File: sc.File, State: end, Chained: true, End: sc.End}, err
}

// passes tells whether a break is corruption, and to be passed over.
func (r *recovery) passes(at int, b *record.ScanError) (bool, error) {
	if !r.l.o.SkipCorrupt {
		return false, nil
	}
	var damage *record.CorruptionError
	if err := r.judge(at, b); !errors.As(err, &damage) {
		return false, err
	}
	if name := damage.File; !slices.Contains(r.out.Corrupt, name) {
		r.out.Corrupt = append(r.out.Corrupt, name)
	}
	return true, nil
}

// passHeader goes on with a segment whose header is corrupt: what it said is
// known from the segment before, or from the first record.
func (r *recovery) passHeader(at int, b *record.ScanError) (bool, error) {
	f := r.files[at]
	if !r.l.o.SkipCorrupt || !f.broken {
		return false, nil
	}
	var st record.State
	if at > 0 {
		st, _ = r.l.ended(r.files[at-1].start, r.files[at-1].end)
	} else {
		file, done, err := f.open(r.l.fs)
		if err != nil {
			return false, err
		}
		defer done()
		search := record.HeaderSearch{File: file, End: min(f.size, record.SegmentHeaderSize+record.HeaderSize)}
		first, ok, err := search.Next(record.SegmentHeaderSize)
		if err != nil || !ok || first.Pos != record.SegmentHeaderSize {
			return false, err
		}
		st = record.State{Index: first.Index - 1, Term: first.Term, Chain: first.ChainBefore, Offset: f.offset, Generation: f.gen}
		header := make([]byte, record.SegmentHeaderSize)
		if _, err := record.ReadZeroFilled(file, header, 0); err != nil {
			return false, err
		}
		st.Term = termBefore(header, r.l.o.Group, st)
	}
	if st.Generation != f.gen || st.Offset != f.offset || f.first != 0 && st.Index+1 != f.first {
		return false, nil
	}
	if damaged, err := r.passes(at, b); !damaged || err != nil {
		return false, err
	}
	st.Pos, st.ControlBytes = record.SegmentHeaderSize, 0
	f.reason, f.start, f.end, f.key = "", st, st, record.IndexKey(r.l.o.Group, st)
	return true, r.readHints(f, at == len(r.files)-1)
}

// termBefore returns the term that a corrupt segment header has stated, given its other fields and the term of the first record. Unless
// both the checksum and the fields are corrupt, one of them confirms a candidate.
func termBefore(corrupt []byte, group uint64, st record.State) uint64 {
	const candidates, sumAt = 1 << 16, record.SegmentHeaderSize - 8
	if st.Index == 0 {
		return 0
	}
	header, first := make([]byte, record.SegmentHeaderSize), st.Term
	for _, part := range [][2]int{{sumAt, record.SegmentHeaderSize}, {0, sumAt}} { // the checksum first: the term may be what is corrupt
		for st.Term = first; st.Term > 0 && first-st.Term < candidates; st.Term-- {
			if record.PutSegmentHeader(header, group, st); slices.Equal(header[part[0]:part[1]], corrupt[part[0]:part[1]]) {
				return st.Term
			}
		}
	}
	return first
}

// judge decides whether a break is the torn end that a crash leaves, or corruption.
func (r *recovery) judge(at int, b *record.ScanError) error {
	f := r.files[at]
	damage := b.InFile(f.path + logSuffix)
	if strings.HasPrefix(b.Reason, "segment of group") {
		return damage
	}
	if at == 0 && b.Pos < record.SegmentHeaderSize {
		// Nothing is left that says where the log began. Only a log of one
		// file is certain to have been new.
		if r.durable > 0 || f.offset != r.l.o.FirstOffset || len(r.files) > 1 || b.Cause != nil {
			return damage
		}
	}
	if (b.Index <= r.durable || b.Cause != nil) && (at > 0 || b.Pos >= record.SegmentHeaderSize) {
		if err := r.inspectRest(at, b, damage); err != nil {
			return err
		}
		if damage.Last && damage.Err == nil && r.l.o.TruncateCorruptTail && b.Index > r.verified {
			r.durable = min(r.durable, b.Index-1)
			return nil
		}
		return damage
	}
	if !r.l.o.SameBoot {
		// What was not flushed may be missing in any place, also before
		// something that was written later and is there.
		if !r.l.o.CheckTornEnd || r.l.o.TruncateCorruptTail {
			return nil
		}
		if torn, err := f.looksTorn(r.l.fs, b); torn || err != nil {
			return err
		}
		damage.Last = true
		return damage
	}
	if b.Pos < record.SegmentHeaderSize && f.reason == "" {
		return damage // a whole file that does not belong here
	}
	if err := r.inspectRest(at, b, damage); err != nil {
		return err
	}
	if damage.Last && damage.Err == nil && (!b.Complete || r.l.o.TruncateCorruptTail) {
		return nil
	}
	return damage
}

// inspectRest sets damage.Last unless a segment or a record was written after the break: the last write may be torn, but nothing after it
// was begun. Unreadable bytes could hide either, so they set damage.Err.
func (r *recovery) inspectRest(at int, b *record.ScanError, damage *record.CorruptionError) error {
	if slices.ContainsFunc(r.files[at+1:], func(later *found) bool { return later.reason == "" }) {
		return nil
	}
	f := r.files[at]
	file, done, err := f.open(r.l.fs)
	if err != nil {
		return err
	}
	defer done()
	continues, unreadable, err := record.HasRecordAfter(file, record.State{Pos: b.Pos, Index: b.Index - 1, Chain: f.end.Chain}, f.size)
	if continues || err != nil {
		return err
	}
	damage.Last, damage.Err = true, cmp.Or(damage.Err, unreadable)
	for _, later := range r.files[at+1:] {
		damage.Err = cmp.Or(damage.Err, later.readErr)
	}
	return nil
}

// complete checks that nothing is missing at the ends of what was found: a
// checkpoint covers entries that have to be there.
func (r *recovery) complete(b *record.ScanError, at int) error {
	dir := r.l.dir
	keep := r.files
	if b != nil {
		keep = r.files[:at]
		if b.Pos >= record.SegmentHeaderSize {
			keep = r.files[:at+1]
		}
	}
	if len(keep) == 0 {
		if r.durable > 0 {
			return &record.CorruptionError{File: dir, Index: r.durable, Reason: "no segment, although a checkpoint covers entries"}
		}
		return nil
	}
	first, end := keep[0], keep[len(keep)-1]
	if first.start.Index > r.verified {
		return &record.CorruptionError{
			File: first.path + logSuffix, Index: r.verified + 1,
			Reason: fmt.Sprintf("the log begins with index %d, the checkpoint ends with %d", first.start.Index+1, r.verified),
		}
	}
	if end.end.Index < r.durable {
		return &record.CorruptionError{
			File: end.path + logSuffix, Position: end.end.Pos, Index: end.end.Index + 1,
			Reason: fmt.Sprintf("the log ends with index %d, expected at least %d", end.end.Index, r.durable),
		}
	}
	return nil
}

// cut removes what is after a torn end, newest first, and makes that durable:
// the next records go to the same place, and nothing old may come back.
func (r *recovery) cut(at int, b *record.ScanError) error {
	fs := r.l.fs
	from := at + 1
	if b.Pos < record.SegmentHeaderSize {
		from = at
	}
	for i := len(r.files) - 1; i >= from; i-- {
		f := r.files[i]
		if err := truncateDurably(fs, f.path+indexSuffix, 0); err != nil { // it may outlive its log, see cutFiles
			return err
		}
		for _, suffix := range [...]string{indexSuffix, logSuffix} {
			if err := fs.Remove(f.path + suffix); err != nil && !vfs.IsNotExist(err) {
				return err
			}
		}
		if err := fs.SyncDir(filepath.Dir(f.path)); err != nil {
			return err
		}
		r.out.Removed = append(r.out.Removed, f.path+logSuffix)
	}
	r.out.Torn = r.files[at].path + logSuffix
	r.out.TornBytes = r.files[at].size - b.Pos
	if from == at+1 {
		f := r.files[at]
		n := 0
		for n < len(f.idx.Entries) && int64(f.idx.Entries[n].Pos) < b.Pos {
			n++
		}
		f.idx.Entries = f.idx.Entries[:n]
		f.saved = min(f.saved, n)
		if err := truncateDurably(fs, f.path+indexSuffix, int64(f.saved)*record.IndexEntrySize); err != nil {
			return err
		}
		if err := truncateDurably(fs, f.path+logSuffix, b.Pos); err != nil {
			return err
		}
		f.size = b.Pos
	}
	r.files = r.files[:from]
	return nil
}

func truncateDurably(fs vfs.FS, name string, size int64) error {
	f, err := fs.OpenFile(name, os.O_RDWR)
	if vfs.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	now, err := f.Size()
	if err == nil && now > size {
		err = f.Truncate(size)
	}
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// estimated reports whether what the walk found of a file may be wrong, and will be found again after its repair.
func (r *recovery) estimated(f *found) bool {
	return r.l.o.AwaitsRepair && slices.Contains(r.out.Corrupt, f.path+logSuffix)
}

// build fills in the log from what was found.
func (r *recovery) build(d Dir) error {
	l := r.l
	if len(r.files) == 0 {
		l.segs = []*seg{l.newSegment(record.State{Generation: l.o.PurgeGeneration, Offset: l.o.FirstOffset}, nil)}
		l.readGen = l.o.PurgeGeneration
		return nil
	}
	for i, f := range r.files {
		s := l.segmentAt(f.path, f.start)
		s.end, s.headerQueued, s.created = f.end, true, true
		s.written, s.writeback = f.end.Pos, f.end.Pos
		s.saved = -1
		s.inherited = f.end.Pos
		l.segs = append(l.segs, s)
		if i < len(r.files)-1 {
			if !f.sealed && slices.Contains(r.out.Corrupt, f.path+logSuffix) {
				s.partialIndex = f.idx.Entries
			}
			if f.hasIdx && !f.sealed && s.partialIndex == nil {
				// Found while walking: keep it, so that the next start need
				// not walk again.
				_ = writeIndex(l.fs, s.path+indexSuffix, s.key, s.start, f.idx.Entries, &f.end)
			}
			continue
		}
		s.entries, s.saved = f.idx.Entries, f.saved
		if !r.estimated(f) {
			s.unsaved = slices.Clone(s.entries[s.saved:])
		}
		s.x.Resume(s.entries, s.start, s.end)
		if f.file != nil {
			defer l.o.Handles.release(l.o.Handles.add(s, f.file))
			f.file = nil
		}
	}
	l.marked.generation, l.marked.offset = r.files[0].gen, r.files[0].marked
	l.readGen = l.segs[0].start.Generation
	if err := l.findTerms(); err != nil {
		return err
	}
	last := l.active()
	if next, ended := l.ended(last.start, last.end); ended && !r.estimated(r.files[len(r.files)-1]) {
		// The crash came between the last record of a segment and the file
		// of the next one.
		l.sealIndex(last, last.end)
		last.entries = nil
		s := l.newSegment(next, last)
		l.segs = append(l.segs, s)
		if err := l.createSegment(s); err != nil {
			return err
		}
	}
	if l.o.Flushed {
		for _, s := range l.segs {
			s.durable = s.written
		}
		l.dirtyPath = false
		return nil
	}
	// What the earlier process wrote, or cut off, it may not have flushed.
	for _, s := range l.segs {
		if s.end.Index > r.durable || s == l.active() {
			s.changes++
			l.dirty = append(l.dirty, s)
		}
	}
	// Nor what it deleted, of which an empty directory may be the only sign.
	for _, path := range d.generations {
		l.dirtyDir = append(l.dirtyDir, path)
	}
	if !l.o.SyncOnOpen {
		return nil
	}
	if l.o.Journal != nil && l.o.Journal.Ready(0) {
		l.createGuard()
	}
	return l.Sync()
}

// createSegment makes the file of an empty segment durably.
func (l *Log) createSegment(s *seg) error {
	if err := l.makeDir(filepath.Dir(s.path)); err != nil {
		return err
	}
	f, err := l.fs.Create(s.path + logSuffix)
	if err != nil {
		return err
	}
	var b [record.SegmentHeaderSize]byte
	record.PutSegmentHeader(b[:], l.o.Group, s.start)
	if _, err = f.WriteAt(b[:], 0); err == nil {
		if err = f.Sync(); err != nil {
			err = l.fail(err)
		}
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	for _, d := range l.dirtyDir {
		if err := l.fs.SyncDir(d); err != nil {
			return err
		}
	}
	l.dirtyDir = nil
	s.headerQueued, s.created, s.written, s.durable = true, true, record.SegmentHeaderSize, record.SegmentHeaderSize
	return nil
}

// findTerms finds where terms begin. The segment headers tell between which
// files; inside a file it is a binary search over its index.
func (l *Log) findTerms() error {
	for _, s := range l.segs {
		if s.end.Index == s.start.Index || s.end.Term == s.start.Term {
			continue
		}
		if err := l.findTermsIn(s); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) findTermsIn(s *seg) error {
	entries, err := l.indexOf(s)
	if err != nil {
		return err
	}
	hd, err := l.o.Handles.acquire(l.fs, s, false)
	if err != nil {
		return err
	}
	if s != l.active() { // which is read and written next
		defer l.o.Handles.drop(s)
	}
	defer l.o.Handles.release(hd)
	if len(entries) == 0 {
		entries = record.Index{record.NewIndexEntry(s.start, s.start, 0)}
	}
	// next is the next record that is whole: terms do not go back, so that of
	// one that is not makes no difference.
	next := func(sc **record.Scanner) (record.Header, error) {
		before := (*sc).State
		rec, _, err := (*sc).Next()
		var broken *record.ScanError
		if !errors.As(err, &broken) || !l.o.SkipCorrupt {
			return rec, err
		}
		behind, ok, rerr := (*sc).Resume(before, record.Anchors{Start: s.start, Index: entries, End: s.end})
		if rerr != nil {
			return rec, errors.Join(rerr, err)
		}
		if !ok { // the corruption reaches to the end, whose term is known
			(*sc).State = s.end
			return record.Header{Index: s.end.Index, Term: s.end.Term}, nil
		}
		*sc = behind
		rec, _, err = behind.Next()
		return rec, err
	}
	termAt := func(i int) (uint64, error) {
		sc := record.NewHeaderScanner(hd.f, s.end.Pos)
		sc.State = entries[i].State(s.start)
		rec, err := next(&sc)
		return rec.Term, err
	}
	// between adds the terms that begin after entry a (which has term ta) up
	// to entry b (or the end).
	var between func(a int, ta uint64, b int, tb uint64) error
	between = func(a int, ta uint64, b int, tb uint64) error {
		if ta == tb {
			return nil
		}
		if b-a > 1 {
			mid := (a + b) / 2
			tm, err := termAt(mid)
			if err != nil {
				return err
			}
			if err := between(a, ta, mid, tm); err != nil {
				return err
			}
			return between(mid, tm, b, tb)
		}
		sc := &record.Scanner{File: hd.f, State: entries[a].State(s.start), End: s.end.Pos, HeadersOnly: true}
		for sc.State.Pos < s.end.Pos {
			rec, err := next(&sc)
			if err != nil {
				return err
			}
			l.addTerm(rec.Index, rec.Term)
			if rec.Term == tb {
				return nil
			}
		}
		return nil
	}
	first, err := termAt(0)
	if err != nil {
		return record.AsCorruption(s.path+logSuffix, err)
	}
	l.addTerm(s.firstIndex(), first)
	return record.AsCorruption(s.path+logSuffix, between(0, first, len(entries), s.end.Term))
}
