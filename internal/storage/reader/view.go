package reader

import (
	"context"
	"errors"
	"io"
	"sort"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// ErrGone means that bytes of a view were deleted or replaced after it was taken. A new view does not refer to them.
var ErrGone = errors.New("the log changed during the read")

// Source holds the bytes of one segment. It is safe for concurrent use, and comparable: a Reader tells segments apart by their Source.
//
// Once the bytes may differ from those that the view describes, its methods and those of its Files return ErrGone. A Source that can
// block returns the context's error when that is done; the context of Open applies to the File too.
type Source interface {
	// Name identifies the segment in errors.
	Name() string
	// Open gives access to the bytes for one read, which closes the File.
	Open(ctx context.Context) (File, error)
	// Index returns the sparse index, which may be empty or wrong. rebuild reports that it has proved wrong.
	Index(ctx context.Context, rebuild bool) (record.Index, error)
}

// File is an open Source. ReadAt wraps record.ErrUnreadable for a bad sector.
type File interface {
	io.ReaderAt
	io.Closer
	// Prefetch announces that a range is likely to be read next. It does not wait.
	Prefetch(off, n int64)
}

// Segment is a segment of a view. Start and End are the states before its first record and after its last.
type Segment struct {
	Start, End record.State
	Source     Source
}

// Cached is a data entry of the tail cache.
type Cached struct {
	Data []byte // shared and immutable
	// Mem owns Data, unless it is nil. The view holds a reference to it.
	Mem         record.Memory
	Term, Chain uint64 // which Data lacks; Chain is the value after the entry
}

// View is one purge generation of a log at one instant. Once it is filled, nothing changes it until Release. It does not keep files from
// being deleted: a read fails with ErrGone then.
type View struct {
	// Group identifies the log in the keys of a Cache.
	Group uint64
	// Start is the first offset in the segments. End is the first offset that no read may return. Whoever takes the view lowers End to what
	// is committed; that must be a boundary between batches, or a form that returns whole records stops short of it.
	Start, End uint64
	// Missing is the error for a read below Start if those messages were lost, and nil if retention or compaction deleted them.
	Missing error
	// DeletedBefore lets a search by time skip corrupt records whose messages lie before it, and have been deleted. It may be 0.
	DeletedBefore uint64

	// Segments are the sealed segments, oldest first, and Active is the last one. Views share the array of Segments.
	Segments []Segment
	Active   Segment

	// TailStart is the state after the last record that may be read from a Source. Later ones may not have been written yet, even in a
	// sealed segment. If no entry is in memory, it is Active.End.
	TailStart record.State
	// Tail has the entries after TailStart that the query for which the view was taken can need, in ascending order.
	Tail []Cached

	// Image serves the offsets below its boundary, in place of the segments.
	Image Image

	// Remote means that the segments are cached blocks of an object in tiered storage, and that End may precede the end of the log. No
	// cursor refers to them, since it would keep them in memory after their eviction.
	Remote bool
	// Aborts are the aborted transactions that overlap a remote view, by first offset. They are shared and immutable.
	Aborts []txn.Abort
}

// maxKeptTail bounds the capacity that a released view keeps for its next use.
const maxKeptTail = 4096

// Release drops the view's references to the tail cache. The view is empty then, and can be filled again without allocating.
func (v *View) Release() {
	for i := range v.Tail {
		if m := v.Tail[i].Mem; m != nil {
			m.Release()
		}
	}
	clear(v.Tail)
	tail := v.Tail[:0]
	if cap(tail) > maxKeptTail {
		tail = nil
	}
	*v = View{}
	v.Tail = tail
}

// segmentCount and segment treat Segments and Active as one list.
func (v *View) segmentCount() int { return len(v.Segments) + 1 }

func (v *View) segment(i int) *Segment {
	if i < len(v.Segments) {
		return &v.Segments[i]
	}
	return &v.Active
}

// segmentOf returns the segment that has an offset.
func (v *View) segmentOf(offset uint64) *Segment {
	return v.segment(sort.Search(len(v.Segments), func(i int) bool { return v.Segments[i].End.Offset > offset }))
}

// sourceEnd returns the state after the last record of a segment that may be read from its Source.
func (v *View) sourceEnd(s *Segment) *record.State {
	switch {
	case v.TailStart.Index >= s.End.Index:
		return &s.End
	case v.TailStart.Index <= s.Start.Index:
		return &s.Start
	}
	return &v.TailStart
}
