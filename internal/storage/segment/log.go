package segment

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

var le = binary.LittleEndian

const (
	defaultSegmentBytes = 1 << 30
	defaultControlBytes = 64 << 20
)

// Options are the settings of a log.
type Options struct {
	// Group is the id of the group, which every segment header carries.
	Group uint64
	// Root is the highest directory that is flushed for the log's name. Empty is the root of the file system.
	Root string
	// SegmentBytes is how many data bytes a segment takes before the next one
	// begins; the batch that reaches it is written whole. Zero is 1 GiB.
	SegmentBytes int64
	// ControlBytes is the same for control records. Zero is 64 MiB.
	ControlBytes int64
	// PurgeGeneration is the generation in which a new, empty log starts.
	PurgeGeneration uint64
	// FirstOffset is the offset of the first message of a new log: what was before
	// it is not to be had any more.
	FirstOffset uint64
	// StateOnly promises that the log has only control records, so that its offset never changes.
	StateOnly bool
	// Cache is the tail cache, shared by the logs of a shard. Nil makes one
	// of the default size for this log alone.
	Cache *Cache
	// Handles holds the open files, shared by the logs of a node. Nil makes
	// one for this log alone.
	Handles *Handles
	// Writeback paces the writing to the device, shared by the logs of a node.
	// Nil leaves it to the kernel.
	Writeback *Writeback
	// Journal, if not nil, lets Flush make small appends durable without a
	// flush of the log. It requires SyncOnOpen.
	Journal *journal.Journal
	// Waits counts the operations of Flush one by one, so that a long round does not look like a disk that hangs. Nil counts for
	// this log alone.
	Waits *vfs.OpCounter
	// OnJournalFlushError, if not nil, receives the error of a flush that the
	// journal began, which the owner of an idle log would otherwise never see.
	// It is called on any goroutine.
	OnJournalFlushError func(error)
	// Preallocate reserves the space of a segment when it is made.
	Preallocate bool
	// SameBoot says that the machine has not gone down since the log was last
	// written (or was shut down in an orderly way): everything that was
	// written is in the files and only the last write may be torn. Without it
	// whatever was not flushed may be missing, and all bodies after the
	// verified index are checked.
	SameBoot bool
	// SkipCorrupt opens a log also when it is corrupt: what is whole is served,
	// and everything counts as it did. Without it corruption is an error of Open.
	SkipCorrupt bool
	// AwaitsRepair, with SkipCorrupt, promises that the log is repaired and
	// reopened before anything is appended. Offsets and sizes after a corrupt
	// range are estimates, and then none of them is written to disk. Only with
	// it does a log of messages open despite a read error; see ErrNeedsRepair.
	AwaitsRepair bool
	// Now is the time of Open in µs. It bounds the timestamp of a corrupt segment end if no later batch is readable.
	Now uint64
	// TruncateCorruptTail takes corruption at the very end, after the verified index, for a
	// torn end: who can get the entries again has them cut off.
	TruncateCorruptTail bool
	// Unflushed says that whoever wrote the log last may have left it unflushed,
	// or has seen a flush fail. Open then compares the page cache with the
	// device, from the last position that is known to be durable.
	Unflushed bool
	// CheckTornEnd reports an end that would be cut as corruption unless it looks
	// like an interrupted write. It is for logs that count as complete after a
	// power loss, and has no effect with TruncateCorruptTail.
	CheckTornEnd bool
	// SyncOnOpen makes Open flush what an earlier process wrote and may not
	// have flushed. Groups whose acknowledgement promises a flush need it,
	// because after Open the entries count as stored.
	SyncOnOpen bool
	// Flushed says that the directory is durable as it is, and that no journal has records of the log. Open then flushes nothing
	// that it has not changed itself.
	Flushed bool
}

// Recovery tells what Open found.
type Recovery struct {
	// FirstIndex and LastIndex are the range of the log.
	FirstIndex, LastIndex uint64
	// Torn is the file in which a torn end was cut off, empty when none was.
	Torn string
	// TornBytes is how much was cut off there.
	TornBytes int64
	// Removed lists later files that went with a torn end.
	Removed []string
	// Corrupt lists the segments in which corruption was passed over.
	Corrupt []string
	// EndUnknown means that a corrupt range may have held the newest messages, so the log's next offset may have been used already.
	EndUnknown bool
	// Unreadable is not nil if the log is open only for its repair, and refuses appends. It wraps ErrNeedsRepair.
	Unreadable error
	// Restored is how many bytes were written again because a flush had lost some of them.
	Restored int64
	// Rebuilt counts sparse indexes that were missing or unusable.
	Rebuilt int
	// Walked is how many bytes of records were looked at.
	Walked int64
}

// Info describes one segment.
type Info struct {
	// File is the path of the segment.
	File string
	// Generation is the purge generation.
	Generation uint64
	// BaseOffset is the offset of the first message, NextOffset the one after
	// the last; they are equal when there is no data.
	BaseOffset, NextOffset uint64
	// FirstIndex and LastIndex are the raft indexes; LastIndex is
	// FirstIndex-1 in an empty segment.
	FirstIndex, LastIndex uint64
	// LastTimestamp is the highest base timestamp in the segment, or that of the previous one if it has no batch. It is lower than that
	// of the previous one if the clock was stepped back. If the last batch is corrupt, it may be an upper bound.
	LastTimestamp uint64
	// DataBytes counts the data records, FileBytes the whole file.
	DataBytes, FileBytes int64
	// Sealed tells that nothing is appended to it any more.
	Sealed bool
}

// seg is one segment. What is not marked otherwise is guarded by Log.mu; path,
// key and start never change.
type seg struct {
	path  string // without suffix
	key   uint64 // of its index entries
	start record.State
	// source serves the file to views. A truncation replaces it.
	source *source
	// end is the state after its last record as appended.
	end record.State
	// partialIndex is what Open found of a sealed segment that was corrupt and had no trailer, or nil. Its end is then an estimate. Neither
	// is written to the index file, because the next start may be able to read the whole segment.
	partialIndex record.Index
	// entries is the sparse index of the active segment, and of a sealed one
	// until it is written. After that it is in Handles.
	entries record.Index
	x       record.Indexer // owner

	// created tells that the file is there with its header.
	created bool
	// changes counts what was done to the file; flushed is the count that
	// the last flush covered. They differ while the file is dirty, and as long
	// pin keeps it open.
	changes, flushed uint64
	pin              *handle
	// written is the end of the file, durable the position up to which it was
	// flushed, cuts how often it was cut.
	written, durable int64
	cuts             int
	// inherited is the end of what Open found and no cut has removed. Any of it may have been flushed.
	inherited int64
	// reaped tells that it left the log, and that its files go or are gone.
	reaped bool
	// retired is set by Handles.retire, and guarded by Handles.mu.
	retired bool

	// headerQueued tells that a write with the file's header was appended. Owner.
	headerQueued bool

	// Used by Write.Do only, which runs for one write of a log at a time.
	unsaved   record.Index // index entries of written records, not yet in the file
	saved     int          // entries in the index file, -1 when not known
	writeback int64        // up to where writing to the device was asked for
}

func (s *seg) firstIndex() uint64 { return s.start.Index + 1 }

// Log is the log of one group. See the package comment for who may call what.
type Log struct {
	fs  vfs.FS
	dir string
	o   Options

	unreadable error // Recovery.Unreadable

	repairing sync.Mutex // held by a repair from its look at cuts and closed to its last write

	mu sync.RWMutex // guards what follows, except where the owner is alone
	// segs is never empty. The last one is active. Segments of an older purge
	// generation may stand before.
	segs []*seg
	// sealed describes segs[:len(segs)-1] for views, which share its array. Its elements are never overwritten: it is extended, or replaced.
	sealed []reader.Segment
	// items are the entries in memory, oldest first: always the last ones of
	// the log.
	items []item
	// beforeItems is where the entry before them ends. When that record is corrupt, nothing else says what it has to be.
	beforeItems boundary
	// terms are the indexes at which a term begins.
	terms []termRun
	// readGen is the purge generation that readers see.
	readGen uint64
	// outstanding are the writes that are appended and not done, oldest first.
	outstanding []*Write
	// written is the last index whose entry, and all before, is in the file.
	written  uint64
	fatal    error
	dirty    []*seg
	dirtyDir []string
	// detached have left segs, and are not deleted yet. Close releases them too, since a deletion may fail or never run.
	detached []*seg
	// dirChanges counts new names. A flush that began before one does not count for it.
	dirChanges uint64
	// inRound is the first round of the volume that has all of the log, needsRound the one that has the files which were closed unflushed.
	inRound, needsRound uint64

	pins   map[*pin]struct{}
	trim   trim
	images images
	marked trim // the start mark when the log was opened
	lost   bool // see StartLost

	cuts   uint32 // how many truncations there were
	closed bool
	// dirtyPath tells that the directories up to Options.Root may not have been flushed
	// since an earlier process made them.
	dirtyPath bool

	journaled *journalState // nil = the log has no guard

	evictsPages atomic.Bool // see SetStandby

	read     atomic.Bool   // since the last append
	bypassed atomic.Uint64 // the last index that was evicted for lack of readers

	// Owner only.
	unreadSince        int64 // Cache.appended at the first append after the last read
	committed, applied uint64
	evictable          uint64      // told to the cache
	cacheOwner         *cacheOwner // guarded by Cache.mu
	checkpointed       uint64
	appended           uint64
}

// smallItems is the capacity up to which a log keeps its list of items for reuse.
const smallItems = 8

// item is an entry in memory.
type item struct {
	data []byte
	mem  record.Memory
	s    *seg
	st   record.State // after the entry
}

// pos is where the entry's record begins in its segment.
func (it *item) pos() int64 { return it.st.Pos - record.StoredLength(it.data) }

func (it *item) cost() int64 {
	if it.mem != nil {
		return int64(it.mem.Size()) + itemOverhead
	}
	return int64(len(it.data)) + itemOverhead
}

// boundary is the part of a state that cannot be derived from the next entry. Every log keeps one, so it is small.
type boundary struct{ offset, chain, timestamp uint64 }

func boundaryOf(s record.State) boundary { return boundary{s.Offset, s.Chain, s.Timestamp} }

// termRun says that the entries from an index on have a term.
type termRun struct{ index, term uint64 }

type pin struct{ first uint64 }

// trim is the lowest offset to keep of a purge generation.
type trim struct{ generation, offset uint64 }

func (o Options) withDefaults() Options {
	if o.SegmentBytes <= 0 || o.SegmentBytes > defaultSegmentBytes {
		o.SegmentBytes = defaultSegmentBytes
	}
	if o.ControlBytes <= 0 || o.ControlBytes > defaultControlBytes {
		o.ControlBytes = defaultControlBytes
	}
	if o.Cache == nil {
		o.Cache = NewCache(defaultCacheBytes)
	}
	if o.Waits == nil {
		o.Waits = new(vfs.OpCounter)
	}
	if o.Handles == nil {
		o.Handles = NewHandles(defaultMaxFiles, defaultIndexBytes)
	}
	return o
}

func (l *Log) active() *seg { return l.segs[len(l.segs)-1] }

// newSegment describes the segment that starts at st after the segment before
// (nil for the first).
func (l *Log) newSegment(st record.State, before *seg) *seg {
	st.Pos, st.ControlBytes, st.Timestamp = record.SegmentHeaderSize, 0, 0
	repeated := before != nil && before.start.Generation == st.Generation && before.start.Offset == st.Offset
	name := segmentName(st.Offset, st.Index+1, repeated)
	return l.segmentAt(generationDir(l.dir, st.Generation)+"/"+name, st)
}

func (l *Log) segmentAt(path string, st record.State) *seg {
	s := &seg{path: path, key: record.IndexKey(l.o.Group, st), start: st, end: st, written: record.SegmentHeaderSize}
	s.source = &source{log: l, seg: s}
	return s
}

// ended tells that nothing may follow in the segment, and with which offset the
// next one starts. It depends on the records only, so all replicas agree.
func (l *Log) ended(start, end record.State) (next record.State, ended bool) {
	next = end
	next.Sealed = false
	if end.Generation != start.Generation {
		next.Offset = 0
		return next, true
	}
	if end.Offset-start.Offset >= record.MaxKeptSpan {
		return next, true
	}
	return next, end.Sealed || end.DataBytes() >= l.o.SegmentBytes || end.ControlBytes >= l.o.ControlBytes
}

// FirstIndex is the index of the first entry; LastIndex+1 when the log is empty.
func (l *Log) FirstIndex() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.segs[0].firstIndex()
}

// LastIndex is the index of the last entry appended.
func (l *Log) LastIndex() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.active().end.Index
}

// Term returns the term of an entry from FirstIndex-1 to LastIndex, from
// memory. Others are ErrTrimmed or ErrOutOfRange.
func (l *Log) Term(i uint64) (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	first := &l.segs[0].start
	switch {
	case i < first.Index:
		return 0, ErrTrimmed
	case i == first.Index:
		return first.Term, nil
	case i > l.active().end.Index:
		return 0, ErrOutOfRange
	}
	n := sort.Search(len(l.terms), func(k int) bool { return l.terms[k].index > i })
	if n == 0 {
		return first.Term, nil
	}
	return l.terms[n-1].term, nil
}

// addTerm records the term of an entry; l.mu is held or the log not yet shared.
func (l *Log) addTerm(index, term uint64) {
	last := l.segs[0].start.Term
	if n := len(l.terms); n > 0 {
		last = l.terms[n-1].term
	}
	if term != last {
		l.terms = append(l.terms, termRun{index, term})
	}
}

// NextOffset is the offset of the next message at the end of the log.
func (l *Log) NextOffset() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.active().end.Offset
}

// FirstOffset is the lowest offset that a view can serve; it equals the next
// offset when there is no message.
func (l *Log) FirstOffset() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.visible()[0].start.Offset
}

// visible returns the segments that readers see; l.mu is held. It is never
// empty.
func (l *Log) visible() []*seg {
	lo, hi := l.visibleRange()
	return l.segs[lo:hi]
}

func (l *Log) visibleRange() (lo, hi int) {
	lo, hi = 0, len(l.segs)
	for lo < hi-1 && l.segs[lo].start.Generation < l.readGen {
		lo++
	}
	for hi > lo+1 && l.segs[hi-1].start.Generation > l.readGen {
		hi--
	}
	for image := l.images.current(); lo < hi-1 && (l.trimmed(l.segs[lo]) || image.replaces(l.segs[lo])); {
		lo++
	}
	return lo, hi
}

// LastTimestamp is the base timestamp of the last data batch appended. It is 0
// when Open found no batch, which happens after a trim of all sealed segments:
// the caller's checkpoint keeps the highest timestamp beside it.
func (l *Log) LastTimestamp() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range slices.Backward(l.segs) {
		if s.end.Timestamp != 0 {
			return s.end.Timestamp
		}
	}
	return 0
}

// SealedEnd returns the offset after the n oldest sealed segments with
// messages that a view can serve, or after all when there are fewer.
func (l *Log) SealedEnd(n int) uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	segs := l.visible()
	if image := l.images.current(); image.FirstIndex != 0 { // it counts as the oldest segment
		if n == 0 {
			return 0
		}
		if n--; n == 0 {
			return image.Boundary
		}
	}
	for len(segs) > 1 && n > 0 {
		if segs[0].end.Offset > segs[0].start.Offset {
			n--
		}
		segs = segs[1:]
	}
	return segs[0].start.Offset
}

// Extent is what a view can serve at a moment.
type Extent struct {
	Generation  uint64 // purge generation
	FirstOffset uint64
	Bytes       int64 // of data records
	Segments    int   // with data, plus the last one
}

// Extent describes what a view can serve.
func (l *Log) Extent() Extent {
	l.mu.RLock()
	defer l.mu.RUnlock()
	segs := l.visible()
	e := Extent{Generation: segs[0].start.Generation, FirstOffset: segs[0].start.Offset, Segments: 1}
	for i, s := range segs {
		e.Bytes += s.end.DataBytes()
		if i < len(segs)-1 && s.end.Offset > s.start.Offset {
			e.Segments++
		}
	}
	return e
}

// Segments describes the segments, oldest first, those of an older purge
// generation that still has to be deleted included. The last one is active.
func (l *Log) Segments() []Info {
	l.mu.RLock()
	defer l.mu.RUnlock()
	out := make([]Info, len(l.segs))
	var last uint64
	for i, s := range l.segs {
		last = cmp.Or(s.end.Timestamp, last)
		out[i] = Info{
			File: s.path + logSuffix, Generation: s.start.Generation,
			BaseOffset: s.start.Offset, NextOffset: s.end.Offset,
			FirstIndex: s.firstIndex(), LastIndex: s.end.Index, LastTimestamp: last,
			DataBytes: s.end.DataBytes(), FileBytes: s.end.Pos, Sealed: i < len(l.segs)-1,
		}
	}
	return out
}

// Appended is the number of bytes appended since Open, for the caller's decision
// when to write a checkpoint. Owner.
func (l *Log) Appended() uint64 { return l.appended }

// LastSealed is the last index before the active segment.
func (l *Log) LastSealed() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.active().start.Index
}

// Unflushed is the range of offsets that a flush which failed leaves in doubt, as
// near as the sparse index tells where it begins.
func (l *Log) Unflushed() (from, next uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	next = l.active().end.Offset
	for _, s := range l.segs {
		if s.durable >= s.end.Pos {
			continue
		}
		from = s.start.Offset
		for _, e := range s.entries {
			if int64(e.Pos) <= s.durable {
				from = s.start.Offset + uint64(e.Offset)
			}
		}
		return from, next
	}
	return next, next
}

// Err is the error that made the log unusable, nil when it is fine.
func (l *Log) Err() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.usable()
}

// usable returns why the log refuses work; l.mu is held.
func (l *Log) usable() error {
	if l.fatal != nil {
		return l.fatal
	}
	if l.closed {
		return ErrClosed
	}
	return nil
}

// Committed raises the index below which nothing is cut. Owner.
func (l *Log) Committed(index uint64) { l.committed = max(l.committed, index) }

// Applied raises the index up to which entries may leave the memory, and shows
// a purge to readers once it is reached. It implies Committed. Owner.
func (l *Log) Applied(index uint64) {
	if index <= l.applied {
		return
	}
	l.applied = index
	l.Committed(index)
	l.mu.Lock()
	l.showPurges(index)
	e := min(l.applied, l.written)
	l.mu.Unlock()
	l.evictTo(e)
}

// PurgeApplied moves views to the generation that the purge at an index begins. Applied does the same, but follows a whole batch of
// entries, by which time the state machine may have published offsets of the new generation. Owner.
func (l *Log) PurgeApplied(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.showPurges(index)
}

// showPurges moves the readers to the newest generation whose purge is
// applied; l.mu is held.
func (l *Log) showPurges(applied uint64) {
	for _, s := range l.segs {
		if s.start.Generation > l.readGen && s.start.Index <= applied {
			l.readGen = s.start.Generation
		}
	}
}

// evictTo tells the cache that entries up to an index may go.
func (l *Log) evictTo(index uint64) {
	if index > l.evictable {
		l.evictable = index
		if l.unread() {
			l.evict(index, math.MaxInt64)
			l.bypassed.Store(index)
		} else {
			l.o.Cache.release(l, index)
		}
	}
	l.o.Cache.reclaim()
}

// Evict takes everything that is applied out of memory: from then on its files are read, and inspected. Owner.
func (l *Log) Evict() { l.evict(l.evictable, 1<<60) }

// evict takes entries up to an index out of memory until enough bytes are free,
// and tells whether more of them are left.
func (l *Log) evict(index uint64, enough int64) (more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, freed := 0, int64(0)
	for n < len(l.items) && l.items[n].st.Index <= index && freed < enough {
		it := &l.items[n]
		freed += it.cost()
		if it.mem != nil {
			it.mem.Release()
		}
		n++
	}
	l.dropItems(n)
	l.o.Cache.used.Add(-freed)
	return len(l.items) > 0 && l.items[0].st.Index <= index
}

// dropItems forgets the oldest n entries in memory; l.mu is held. An empty list
// gives its memory back, unless it is small: a log without readers empties it after every append.
func (l *Log) dropItems(n int) {
	if n > 0 {
		l.beforeItems = boundaryOf(l.items[n-1].st)
	}
	switch {
	case n >= len(l.items)-n && cap(l.items) <= smallItems:
		l.items = slices.Delete(l.items, 0, n)
	case n == len(l.items):
		l.items = nil
	default:
		clear(l.items[:n])
		l.items = l.items[n:]
	}
}

// Close writes what is left of the sparse index and closes the files. It does
// not flush, unless the journal has records of the log. Owner.
func (l *Log) Close() error {
	journalErr := l.leaveJournal()
	l.journaled = nil // a guard that is left is removed by the next Open
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	segs := slices.Concat(l.segs, l.detached)
	for _, s := range segs {
		s.source.gone.Store(true)
	}
	var freed int64
	for i := range l.items {
		freed += l.items[i].cost()
	}
	l.items = nil
	fatal := l.fatal
	l.mu.Unlock()
	l.awaitRepair()
	l.o.Cache.used.Add(-freed)
	l.o.Cache.forget(l)
	var err error
	if fatal == nil {
		err = l.saveIndex(l.active())
	}
	for _, s := range segs {
		l.mu.Lock()
		hd := s.pin
		s.pin = nil
		l.mu.Unlock()
		if hd != nil {
			l.o.Handles.unpin(hd)
		}
		l.o.Handles.retire(s)
	}
	return cmp.Or(journalErr, err)
}
