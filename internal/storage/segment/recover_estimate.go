package segment

import (
	"errors"
	"io"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// This file estimates the end of a segment whose last batch is corrupt or unreadable.

// endWithoutOffset completes the end of a file in which only control records follow a corrupt range.
func (r *recovery) endWithoutOffset(at int, unreadable *record.ScanError) (err error) {
	f := r.files[at]
	if at == len(r.files)-1 {
		return r.continueWithoutOffset(f, unreadable)
	}
	next := r.files[at+1]
	if next.gen != f.gen || next.offset != f.end.Offset { // otherwise the range has no batch
		f.end, err = r.estimateEnd(at, f.end)
	}
	return err
}

// continueWithoutOffset keeps the offset at the end of the log from being stored, in the index or as the start of a next segment, if a read
// error may hide batches. The error may be transient, but too low an offset would stay. No batch is appended at such an offset: the state
// machine either has the right one from its checkpoint, or cannot replay the range.
func (r *recovery) continueWithoutOffset(f *found, unreadable *record.ScanError) error {
	if unreadable == nil || r.l.o.StateOnly || r.l.o.AwaitsRepair {
		return nil
	}
	// The range was counted as data. But its batches cannot have filled the segment, since other records follow them.
	f.end.ControlBytes += max(0, f.end.DataBytes()-(r.l.o.SegmentBytes-1))
	_, ended := r.l.ended(f.start, f.end)
	if ended {
		return unreadable.InFile(f.path + logSuffix)
	}
	f.offsetUnknown = true
	return nil
}

// ConfirmOffset declares that NextOffset is right even if Open could not read the last batches, so that it may be stored. Owner.
func (l *Log) ConfirmOffset() { l.active().offsetUnknown = false }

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
