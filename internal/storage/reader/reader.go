package reader

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// Reader serves the reads of one log. It is small, so that each partition can have its own and consumers of different partitions do not
// compete for cursors.
type Reader struct {
	keys    *record.Keys
	cache   *Cache
	cursors atomic.Pointer[cursors] // allocated by the first read from a Source
}

// New returns a Reader. Without keys it cannot read encrypted batches. Without a cache it cannot convert packed records, and repeats the
// work that a cache would save.
func New(keys *record.Keys, cache *Cache) *Reader { return &Reader{keys: keys, cache: cache} }

var (
	// Both are corruption that the checksums did not catch.
	errFrames  = errors.New("frames do not fill the batch")
	errMissing = errors.New("offset is missing from the log")

	errNotInView = errors.New("the view was taken for another query")
)

func isInconsistent(err error) bool { return errors.Is(err, errFrames) || errors.Is(err, errMissing) }

// read is the state of one call of Reader.Read. It lives on that call's stack.
type read struct {
	*Result

	reader *Reader
	view   *View
	query  Query

	next      uint64 // the first offset that has been neither returned nor passed
	countLeft uint32
	bytesLeft int // negative after an oversize first message
}

// Read replaces the content of out with the messages that a query selects from a view. Having nothing to read is not an error.
//
// It fails only if out has no messages: with ErrGone, a *LargeError, a *record.CorruptionError, a *record.DecryptError, or the error of a
// Source. out must be released in any case.
func (r *Reader) Read(ctx context.Context, v *View, q Query, out *Result) error {
	out.Release()
	rd := read{Result: out, reader: r, view: v, query: q, next: q.From, countLeft: q.MaxCount, bytesLeft: q.MaxBytes}
	err := rd.run(ctx)
	if out.Next = rd.next; out.Count > 0 {
		return nil
	}
	return err
}

// Continue adds to a result that has messages and is starved or skipping, from a view that was taken for out.Next. q is the query of
// Read. As there, an error only ends the result.
func (r *Reader) Continue(ctx context.Context, v *View, q Query, out *Result) {
	if q.From, out.Starved = out.Next, false; out.Skipping() {
		out.Hidden = 0
	}
	rd := read{
		Result: out, reader: r, view: v, query: q, next: q.From, countLeft: q.MaxCount - out.Count,
		bytesLeft: q.MaxBytes - out.Bytes - out.Saved + out.exempt,
	}
	_ = rd.run(ctx)
	out.Next = rd.next
}

// run crosses the parts of the view. Each step reports whether the result can take more after it, which is false after an error.
func (rd *read) run(ctx context.Context) error {
	v := rd.view
	if rd.next < v.Image.Boundary() && rd.wantsMore() {
		if more, err := rd.readImage(ctx); !more {
			return err
		}
	}
	if rd.next < v.Start && rd.wantsMore() {
		// After messages of the image, a gap means that a newer image has replaced these segments. The result must not span it.
		if rd.Count > 0 || v.Missing != nil {
			return v.Missing
		}
		rd.next = v.Start
	}
	for rd.next < v.TailStart.Offset && rd.wantsMore() {
		if more, err := rd.readSegment(ctx, v.segmentOf(rd.next)); !more {
			return err
		}
	}
	if !rd.wantsMore() {
		return nil
	}
	return rd.readTail()
}

// readTail reads the entries in memory. They were verified when they entered the log, and are not verified again.
func (rd *read) readTail() error {
	tail := rd.view.Tail
	for i := range tail {
		c := &tail[i]
		if rd.joins() && len(c.Data) <= maxJoined && record.IsPlainPacked(c.Data) && rd.join(c.Data) {
			continue
		}
		h := record.DataHeader(c.Data)
		h.Term, h.ChainAfter = c.Term, c.Chain
		_, more, err := rd.addRecord(&h, location{cached: c})
		if err != nil {
			if isInconsistent(err) {
				err = h.BodyError(err.Error())
			}
			return record.AsCorruption(rd.view.segmentOf(h.Offset).Source.Name(), err)
		}
		if !more {
			return nil
		}
	}
	if rd.next == rd.query.From {
		return errNotInView // an empty result would pass for the end of the log
	}
	rd.Starved = true
	return nil
}

// maxHiddenBytes bounds what one read passes over for its filter, and with that its time and its read buffers.
const maxHiddenBytes = 4 << 20

// wantsMore reports whether the read goes on after the messages that it has.
func (rd *read) wantsMore() bool {
	return rd.countLeft > 0 && (rd.bytesLeft > 0 || rd.Count == 0) && rd.next < rd.view.End && !rd.Skipping()
}

// wanted returns how many messages of a batch precede the next offset, and how many from there on the query asks for.
func (rd *read) wanted(h *record.Header) (skip, want uint64) {
	return rd.next - h.Offset, min(min(h.NextOffset(), rd.view.End)-rd.next, uint64(rd.countLeft))
}

// advance accounts for n messages that were added from a batch. If they do not reach its end, a limit has cut them short, and the read is
// over.
func (rd *read) advance(h *record.Header, n uint64) (more bool) {
	if n == 0 {
		return false
	}
	if rd.Count == 0 {
		rd.First = rd.next
	}
	rd.next += n
	rd.Last = rd.next - 1
	rd.Count += uint32(n)
	rd.countLeft -= uint32(n)
	return rd.next == h.NextOffset() && rd.wantsMore()
}

// checkBudget returns a *LargeError if the read may not hold so many bytes of one batch.
func (rd *read) checkBudget(size int) error {
	if rd.query.MaxBatch > 0 && size > rd.query.MaxBatch {
		return &LargeError{size}
	}
	return nil
}
