package reader

import (
	"context"
	"errors"
	"io"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// largeRecord is the average size from which records are read one at a time. That takes more system calls, but reads no large part of
// a record that does not fit into the result.
const largeRecord = 128 << 10

// scanStart is where a scan of a segment begins.
type scanStart struct {
	cursor

	chained bool // see record.Scanner.Chained; false for a position from the index
	resumed bool // it is where an earlier read stopped
}

// readSegment reads from the Source of the segment that has the next offset, until the result is full or the Source's part ends.
func (rd *read) readSegment(ctx context.Context, s *Segment) (more bool, err error) {
	start := scanStart{chained: true}
	if start.cursor, start.resumed = rd.reader.cursors.Load().find(s.Source, rd.next); !start.resumed {
		index, err := s.Source.Index(ctx, false)
		if err != nil {
			return false, err
		}
		start.state = s.Start
		if i := index.ByOffset(rd.next - s.Start.Offset); i > 0 {
			start.state, start.chained = index[i].State(s.Start), false
		}
	}
	f, err := s.Source.Open(ctx)
	if err != nil {
		return false, err
	}
	defer f.Close()

	from, end := rd.next, rd.view.sourceEnd(s).Pos
	more, err = rd.scan(ctx, s, f, &start)
	if err != nil && !start.chained && failedAt(err, start.state.Pos) {
		// No record is where the index says. Either the index is wrong or that record is corrupt, and a scan from a valid one tells which.
		var index record.Index
		if index, err = s.Source.Index(ctx, true); err != nil {
			return false, err
		}
		sc := record.NewHeaderScanner(f, end)
		sc.SeekIndex(s.Start, index, index.ByOffset(rd.next-s.Start.Offset))
		start.state, start.chained = sc.State, sc.Chained
		more, err = rd.scan(ctx, s, f, &start)
	}
	switch {
	case err != nil:
		return false, record.AsCorruption(s.Source.Name(), err)
	case more && rd.next == from:
		return false, &record.CorruptionError{File: s.Source.Name(), Position: end, Reason: errMissing.Error()}
	}
	return more, nil
}

func failedAt(err error, pos int64) bool {
	invalid, ok := errors.AsType[*record.ScanError](err)
	return ok && invalid.Pos == pos
}

// scan adds the records from a position on.
func (rd *read) scan(ctx context.Context, s *Segment, f File, start *scanStart) (more bool, err error) {
	if !start.chained && start.state.Pos >= rd.view.sourceEnd(s).Pos {
		return false, &record.ScanError{Pos: start.state.Pos, Index: start.state.Index + 1, Reason: "index entry beyond the end"}
	}
	var sc record.Scanner
	rd.initScanner(&sc, s, f, start)
	for {
		if rd.joins() {
			sc.TakePacked(maxJoined, rd.join)
		}
		before, chained := sc.State, sc.Chained
		h, err := sc.Peek()
		if err != nil {
			if errors.Is(err, io.EOF) {
				return rd.wantsMore(), nil
			}
			if err = rd.view.skipCorruption(ctx, s, &sc, rd.next, err); err != nil {
				return false, err
			}
			continue
		}
		if !h.IsData() {
			sc.Skip(&h) // the generation of a purge is not needed: it is the last record of its segment
			continue
		}
		act, more, err := rd.addRecord(&h, location{scanner: &sc})
		if err != nil {
			if isInconsistent(err) {
				err = h.BodyError(err.Error())
			}
			return false, err
		}
		if sc.State.Pos == h.Pos { // the action did not read it through the scanner
			sc.Skip(&h)
		}
		if more {
			continue
		}
		stop := cursor{source: s.Source, offset: rd.next, state: sc.State}
		if rd.next < h.NextOffset() {
			if !chained {
				return false, nil // a cursor needs a chain value
			}
			stop.state, stop.state.Offset = before, h.Offset // after corruption, before.Offset is only a lower bound
			stop.headerOnly = act == actionOutline || (act == actionConvert || act == actionRuns) && rd.next > h.Offset
		}
		if stop.state.Pos < sc.End && !rd.view.Remote {
			rd.reader.saveCursor(&stop, start, f)
		}
		return false, nil
	}
}

// initScanner sizes the first read so that it usually gets all that the query needs, and little more. A record that did not fit would
// have to be copied to a larger buffer.
func (rd *read) initScanner(sc *record.Scanner, s *Segment, f File, start *scanStart) {
	dataBytes := s.End.DataBytes()
	perMessage := uint64(dataBytes)/(s.End.Offset-s.Start.Offset) + 1
	perRecord := dataBytes / int64(s.End.Index-s.Start.Index)
	want := rd.bytesLeft + rd.expectedExemption(perRecord)
	if n := uint64(rd.countLeft) * perMessage; n < uint64(want) {
		want = int(n + n/16)
	}
	want = min(max(want, 0), 1<<30) + 8<<10
	if !start.resumed {
		want += record.IndexInterval / 2 // the average distance from an index entry
	}
	if start.headerOnly {
		want = record.HeaderSize
	}
	if rd.grow == nil {
		rd.grow = rd.Result.newBuffer
	}
	sc.File, sc.End, sc.State, sc.Chained, sc.Grow = f, rd.view.sourceEnd(s).Pos, start.state, start.chained, rd.grow
	first := min(int64(want), sc.End-sc.State.Pos)
	if sc.ReadAheadEnd = sc.State.Pos; perRecord < largeRecord {
		sc.ReadAheadEnd += first
	}
	if rd.joins() && perRecord <= maxJoined {
		first = min(first, record.ReadStep) // joined records leave the buffer free for the next ones
	}
	sc.Buf = rd.newBuffer(int(min(first, 4*record.MaxReadSize)))
}

// skipCorruption moves a scanner past a corrupt header that lies on the way to a wanted offset, so that a corrupt record does not block
// its neighbors. It returns the scanner's error if wanted messages may be in the corrupt range.
func (v *View) skipCorruption(ctx context.Context, s *Segment, sc *record.Scanner, wanted uint64, cause error) error {
	if _, invalid := errors.AsType[*record.ScanError](cause); !invalid || !sc.Chained {
		return cause
	}
	index, err := s.Source.Index(ctx, false)
	var next *record.Scanner
	if err == nil {
		next, _, err = sc.Resume(sc.State, record.Anchors{Start: s.Start, Index: index, End: *v.sourceEnd(s)})
	}
	if errors.Is(err, ErrGone) {
		return err
	}
	// If the offset is unknown, the next batch states it, and the caller detects a gap.
	if next == nil || !next.OffsetUnknown && next.State.Offset > wanted {
		return cause
	}
	*sc = *next
	return nil
}
