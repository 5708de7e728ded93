package reader

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// OffsetOfLast returns the offset from which a view has count messages before its End. It does not need the view's Tail.
func (r *Reader) OffsetOfLast(ctx context.Context, v *View, count uint64) (uint64, error) {
	dense := v.End - min(v.End, v.Image.Boundary())
	if count <= dense {
		return v.End - count, nil
	}
	count -= dense
	for _, kept := range slices.Backward(v.Image.Records) {
		if count > uint64(kept.Messages) {
			count -= uint64(kept.Messages)
			continue
		}
		runs, err := r.cachedRuns(ctx, v, kept.Index)
		if err != nil {
			return 0, err
		}
		skip := uint64(kept.Messages) - count
		for run := range runs.Runs().All() {
			if skip < uint64(run.Count) {
				return run.First() + skip, nil
			}
			skip -= uint64(run.Count)
		}
	}
	return 0, nil
}

// OffsetAtTime returns the first offset that was appended at or after a time, and false if there is none. The offset may lie beyond
// View.End. The view's Tail must have the first such batch of each segment (segment.Log.ViewAtTime).
//
// Timestamps above horizon come from a clock that was ahead. Such messages are skipped if a later one is older than at, which proves that
// they were appended before that time.
func (r *Reader) OffsetAtTime(ctx context.Context, v *View, at, horizon uint64) (offset uint64, found bool, err error) {
	// first is the first match in the image since the last message that is older than at. It is the answer unless an older one follows.
	first, matched := uint64(0), false
	for _, kept := range v.Image.Records {
		if matched = matched && kept.Time >= at; kept.Time < at || matched && kept.Time > horizon {
			continue
		}
		runs, err := r.cachedRuns(ctx, v, kept.Index)
		if err != nil {
			return 0, false, err
		}
		for run := range runs.Runs().All() {
			if !matched {
				first = run.First()
			}
			if matched = run.Time >= at; matched && (run.Time <= horizon || at > horizon) {
				return first, true, nil
			}
		}
	}
	offset, found, err = r.searchSegments(ctx, v, at, horizon)
	if matched && (!found || offset <= v.Image.Boundary()) {
		return first, true, err
	}
	return max(offset, v.Image.Boundary()), found, err
}

// searchSegments is OffsetAtTime without the image. Timestamps ascend within a segment, so a clock steps back only between two.
func (r *Reader) searchSegments(ctx context.Context, v *View, at, horizon uint64) (uint64, bool, error) {
	if at <= horizon {
		for _, i := range slices.Backward(v.stepsBack(horizon)) {
			if offset, found, err := r.searchFrom(ctx, v, i, at); !found || offset > v.segment(i).Start.Offset {
				return offset, found, err
			}
		}
	}
	return r.searchFrom(ctx, v, 0, at)
}

// stepsBack returns the segments at which timestamps return from beyond horizon.
func (v *View) stepsBack(horizon uint64) (segments []int) {
	ahead := false
	for i := range v.segmentCount() {
		if newest := v.segment(i).End.Timestamp; newest != 0 {
			if ahead && newest <= horizon {
				segments = append(segments, i)
			}
			ahead = newest > horizon
		}
	}
	return segments
}

// searchFrom returns the first batch with a timestamp of at least at, from the i-th segment on.
func (r *Reader) searchFrom(ctx context.Context, v *View, i int, at uint64) (uint64, bool, error) {
	for ; i < v.segmentCount(); i++ {
		if s := v.segment(i); s.End.Timestamp >= at && s.End.Offset > s.Start.Offset {
			h, err := v.searchSegment(ctx, s, at)
			if err != nil {
				return 0, false, err
			}
			offset, err := r.searchRecord(ctx, v, h, at)
			if err == nil && offset == v.Start {
				err = v.Missing // an earlier match may have been lost
			}
			if err != nil {
				return 0, false, err
			}
			return offset, true, nil
		}
	}
	return 0, false, nil
}

// searchSegment returns the first match of a segment that has one. It reads only headers.
func (v *View) searchSegment(ctx context.Context, s *Segment, at uint64) (record.Header, error) {
	end := v.sourceEnd(s)
	if end.Offset == s.Start.Offset || end.Timestamp < at {
		for _, c := range v.Tail {
			if offset := record.BaseOffset(c.Data); offset >= end.Offset && record.BaseTimestamp(c.Data) >= at {
				return record.DataHeader(c.Data), nil
			}
		}
		return record.Header{}, errNotInView
	}
	index, err := s.Source.Index(ctx, false)
	if err != nil {
		return record.Header{}, err
	}
	f, err := s.Source.Open(ctx)
	if err != nil {
		return record.Header{}, err
	}
	defer f.Close()
	sc, release := record.BorrowHeaderScanner(f, end.Pos)
	defer release()
	sc.SeekIndex(s.Start, index, index.ByTime(at))
	h, err := v.scanToTime(ctx, s, sc, at)
	_, corrupt := errors.AsType[*record.ScanError](err)
	if corrupt && end.Offset <= v.DeletedBefore { // no batch follows that could show this
		return record.Header{Offset: end.Offset}, nil
	}
	return h, record.AsCorruption(s.Source.Name(), err)
}

// scanToTime returns the next batch with a timestamp of at least at, or a header with the end's offset.
func (v *View) scanToTime(ctx context.Context, s *Segment, sc *record.Scanner, at uint64) (record.Header, error) {
	var skipped error // until the next batch shows that the corrupt range has no retained message
	for {
		h, _, err := sc.Next()
		switch {
		case errors.Is(err, io.EOF):
			return record.Header{Offset: sc.State.Offset}, skipped
		case err != nil:
			skipped = err
			err = v.skipCorruption(ctx, s, sc, v.DeletedBefore, err)
			if err != nil {
				return record.Header{}, err
			}
		case !h.IsData():
		case skipped != nil && h.Offset > v.DeletedBefore:
			return record.Header{}, skipped
		case h.Timestamp >= at:
			return h, nil
		default:
			skipped = nil
		}
	}
}
