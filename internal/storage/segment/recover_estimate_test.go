package segment

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// withoutIndexes fails all reads of index files, and those of the given pages of a file.
func withoutIndexes(fs vfs.FS, file string, pages ...int64) vfs.FS {
	for _, page := range pages {
		fs = withBadPage(fs, file, page)
	}
	return vfs.NewFaulty(fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, indexSuffix) {
			return syscall.EIO
		}
		return nil
	})
}

// openCorrupt opens the closed log of e for its repair, or as its only replica would if it has no messages.
func openCorrupt(t *testing.T, e *env, fs vfs.FS, verified uint64) *Log {
	t.Helper()
	o := e.o
	o.Handles, o.Cache, o.SkipCorrupt = nil, nil, true
	o.AwaitsRepair = !o.StateOnly
	l, _, err := List(fs, testDir).Open(o, verified)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// A timestamp that is too low would let retention delete the segment early, and a search by time skip its messages.
func TestUnreadableEndOfSealedSegmentIsNotForgotten(t *testing.T) {
	t.Parallel()
	e, _ := closedLog(t)
	want := e.l.Segments()[0]
	last := want.FileBytes / record.PageSize
	l := openCorrupt(t, e, withoutIndexes(e.fs, want.File, last-1, last), e.l.LastIndex())
	if got := l.Segments()[0].LastTimestamp; got < want.LastTimestamp {
		t.Errorf("the segment's newest timestamp is %d, want at least %d", got, want.LastTimestamp)
	}
	offset, _, err := offsetAtTime(l, want.LastTimestamp)
	if !errors.Is(err, syscall.EIO) {
		t.Errorf("a search for an unreadable message returns offset %d, %v", offset, err)
	}
	if got := openCorrupt(t, e, e.fs.KillClone(), e.l.LastIndex()).Segments()[0]; got != want {
		t.Errorf("readable again, the segment is %+v, want %+v", got, want)
	}
}

func TestMessagesBetweenTwoUnreadableRangesAreServed(t *testing.T) {
	t.Parallel()
	e, all := closedLog(t)
	s := e.l.Segments()[0]
	last := s.FileBytes / record.PageSize
	l := openCorrupt(t, e, withoutIndexes(e.fs, s.File, 1, last-1, last), e.l.LastIndex())
	if lost := unreadable(t, l, all); len(lost) == 0 || slices.Contains(lost, s.NextOffset/2) {
		t.Errorf("offsets %v cannot be read", lost)
	}
}

// sealedOnThirdPage is a closed log whose first segment has no batch that begins after page 1, and a seal on page 2. The given number of
// batches follows.
func sealedOnThirdPage(t *testing.T, following int) *env {
	e := newEnv(t, Options{})
	rng := rand.New(rand.NewPCG(1, 1))
	for e.l.active().end.Pos < 2*record.PageSize {
		e.append(rng, 1, 1, 1, 200)
	}
	e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, record.KindSeal, nil)})
	if following > 0 {
		e.append(rng, 1, following, 1, 200)
	}
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	return e
}

// The seal does not state an offset. After a power failure, a next segment that does not seem to fit would be deleted as a torn write.
func TestSealAfterUnreadableBatchesKeepsTheNextSegment(t *testing.T) {
	t.Parallel()
	for _, following := range []int{0, 3} {
		e := sealedOnThirdPage(t, following)
		want := e.l.Segments()
		e.o.Now = 1 << 40
		got := openCorrupt(t, e, withoutIndexes(e.fs, want[0].File, 1), 0).Segments()
		if len(got) != 2 || got[0].NextOffset != want[0].NextOffset || got[1].NextOffset != want[1].NextOffset {
			t.Fatalf("%d batches follow: segments %+v, want %+v", following, got, want)
		}
		if newest := got[0].LastTimestamp; newest < want[0].LastTimestamp || following > 0 && newest > want[1].LastTimestamp {
			t.Errorf("%d batches follow: the newest timestamp is %d, and the segments were %+v", following, newest, want)
		}
	}
}

func TestNoSegmentIsStartedAfterUnreadableBatches(t *testing.T) {
	t.Parallel()
	e := sealedOnThirdPage(t, 0)
	want := e.l.Segments()
	if err := e.fs.Remove(want[1].File); err != nil { // the process was killed before it created the file
		t.Fatal(err)
	}
	e.o.Handles, e.o.SkipCorrupt = nil, true
	_, _, err := List(withoutIndexes(e.fs, want[0].File, 1), testDir).Open(e.o, e.l.LastIndex())
	if !errors.Is(err, syscall.EIO) {
		t.Errorf("the log opens with %v", err)
	}
	if got := openCorrupt(t, e, e.fs, 0).NextOffset(); got != want[1].NextOffset {
		t.Errorf("readable again, the next offset is %d, want %d", got, want[1].NextOffset)
	}
}

// batchAndControlRecords is a closed log with a number of batches, and control records that fill three pages. If sealed, a seal and a batch
// follow.
func batchAndControlRecords(t *testing.T, batches int, sealed bool) *env {
	e := newEnv(t, Options{})
	rng := rand.New(rand.NewPCG(1, 1))
	if batches > 0 {
		e.append(rng, 1, batches, 1, 200)
	}
	e.putCommandsUpTo(3 * record.PageSize)
	if sealed {
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, record.KindSeal, nil)})
		e.append(rng, 1, 1, 1, 200)
	}
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestUnreadableControlRecordsChangeNoOffsetOrTimestamp(t *testing.T) {
	t.Parallel()
	for name, e := range map[string]*env{
		"no batches": batchAndControlRecords(t, 0, false),
		"active":     batchAndControlRecords(t, 1, false),
		"sealed":     batchAndControlRecords(t, 1, true),
	} {
		want := e.l.Segments()[0]
		got := openCorrupt(t, e, withoutIndexes(e.fs, want.File, 1), e.l.LastIndex()).Segments()[0]
		if got.NextOffset != want.NextOffset || got.LastTimestamp != want.LastTimestamp {
			t.Errorf("%s: the segment is %+v, want %+v", name, got, want)
		}
	}
}

func TestStateOnlyLogStartsASegmentAfterAnUnreadableRange(t *testing.T) {
	t.Parallel()
	e := batchAndControlRecords(t, 0, false)
	e.o.StateOnly = true
	e.o.ControlBytes = record.PageSize // the segment is full
	l := openCorrupt(t, e, withoutIndexes(e.fs, e.l.Segments()[0].File, 1), e.l.LastIndex())
	if got := l.Segments(); len(got) != 2 || l.LastIndex() != e.l.LastIndex() {
		t.Errorf("the log ends at index %d with segments %+v", l.LastIndex(), got)
	}
}

func TestReadErrorOpensALogOnlyForRepair(t *testing.T) {
	t.Parallel()
	for _, corruptBefore := range []bool{false, true} {
		e := batchAndControlRecords(t, 1, false)
		file := e.l.Segments()[0].File
		if corruptBefore { // only the search for the next record meets the error
			overwrite(t, e.fs, file, record.PageSize/2, make([]byte, record.PageSize/2))
		}
		fs := withBadPage(e.fs, file, 1)
		e.o.Handles = nil
		e.o.SkipCorrupt = true
		_, _, err := List(fs, testDir).Open(e.o, e.l.LastIndex())
		if !errors.Is(err, ErrNeedsRepair) || !errors.Is(err, syscall.EIO) {
			t.Errorf("corrupt before it: %v; the log opens with %v", corruptBefore, err)
		}
		l := openCorrupt(t, e, fs, e.l.LastIndex())
		_, err = l.Append([]record.Entry{{Index: l.LastIndex() + 1, Term: 1}})
		if !errors.Is(err, ErrNeedsRepair) {
			t.Errorf("corrupt before it: %v; an append returns %v", corruptBefore, err)
		}
	}
}

// putCommandsUpTo appends control records until the active segment has reached a size.
func (e *env) putCommandsUpTo(size int64) {
	for e.l.active().end.Pos < size {
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, record.KindCommands, make([]byte, 200))})
	}
}
