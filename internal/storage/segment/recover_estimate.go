package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// This file estimates the end of a segment whose last batch is corrupt. Corrupt bytes never return, so the log may go on from the estimate.

// passReadError decides whether the scan goes on after a break, given the read error that it has met there, or nil.
//
// A read error is never the basis of a write. It may be transient, while whatever is written after it stays:
//
//  1. The last batches cannot be read, so the log seems to end at a lower offset, and with other sizes and timestamps.
//  2. An index entry or the header of a new segment stores that offset, or the segment is sealed at another record than on other replicas.
//  3. The error ends. The batches are back, and contradict what was written.
//
// A log without messages is exempt: it has no offsets.
func (r *recovery) passReadError(at int, b *record.ScanError, cause error) error {
	if cause == nil || r.l.o.StateOnly {
		return nil
	}
	damage := b.InFile(r.files[at].path + logSuffix)
	if damage.Err == nil {
		damage.Err = cause
		damage.Reason += ", before an unreadable range: " + cause.Error()
	}
	err := fmt.Errorf("%w: %w", ErrNeedsRepair, damage)
	if !r.l.o.AwaitsRepair {
		return err
	}
	r.out.Unreadable = cmp.Or(r.out.Unreadable, err)
	return nil
}

// watchedFile remembers whether a read has met a bad sector.
type watchedFile struct {
	io.ReaderAt
	unreadable error
}

func (f *watchedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(p, off)
	if errors.Is(err, record.ErrUnreadable) {
		f.unreadable = err
	}
	return n, err
}

// endWithoutOffset completes the end of a file in which only control records follow a corrupt range.
func (r *recovery) endWithoutOffset(at int) (err error) {
	if at == len(r.files)-1 {
		return nil
	}
	f, next := r.files[at], r.files[at+1]
	if next.gen != f.gen || next.offset != f.end.Offset { // otherwise the range has no batch
		f.end, err = r.estimateEnd(at, f.end)
	}
	return err
}

// estimateEnd corrects the offset and the timestamp of a sealed segment's end. Without a trailer the timestamp is an upper bound, so that
// retention and searches by time do not underestimate it.
func (r *recovery) estimateEnd(at int, end record.State) (record.State, error) {
	trailer, next := r.files[at].trailer, r.files[at+1]
	if trailer.Chain == end.Chain && trailer.Pos == end.Pos {
		return trailer, nil // exact, so it stays valid if the segment is repaired while the log is open
	}
	if next.gen == r.files[at].gen {
		end.Offset = max(end.Offset, next.offset)
	}
	bound, err := r.firstTimestampAfter(at)
	end.Timestamp = max(end.Timestamp, bound)
	return end, err
}

// firstTimestampAfter returns the timestamp of the first readable batch in a later file, or else the current time.
func (r *recovery) firstTimestampAfter(at int) (uint64, error) {
	for _, f := range r.files[at+1:] {
		timestamp, err := r.firstTimestamp(f)
		if timestamp != 0 || err != nil {
			return timestamp, err
		}
	}
	return r.l.o.Now, nil
}

// firstTimestamp returns the timestamp of a file's first batch, or 0 if it has none before its end or a corrupt record.
func (r *recovery) firstTimestamp(f *found) (uint64, error) {
	if f.reason != "" {
		return 0, nil
	}
	file, done, err := f.open(r.l.fs)
	if err != nil {
		return 0, err
	}
	defer done()
	sc := &record.Scanner{File: file, State: f.start, Chained: true, End: f.size, HeadersOnly: true}
	for err == nil && sc.State.Timestamp == 0 {
		_, _, err = sc.Next()
	}
	_, corrupt := errors.AsType[*record.ScanError](err)
	if corrupt || errors.Is(err, io.EOF) {
		return 0, nil
	}
	return sc.State.Timestamp, err
}
