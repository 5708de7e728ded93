package partition

import (
	"slices"
	"testing"
	"time"
)

func TestRestoreKeepsAStepBackAtASegmentBoundary(t *testing.T) {
	s := newShelf(t, 1<<20)
	s.clock.Advance(year)
	now := s.clock.Now()
	for offset, timestamp := range []uint64{now + 365*day, now - 3*day, now - 2*day} {
		r := &Send{Restored: true, Batch: offsetBatch(uint64(offset), 1, 10)}
		r.Batch.Stamp(3, uint64(offset), timestamp)
		if data, _ := s.p.Preface(r); data != nil {
			s.applyEntry(s.place(data, nil), nil)
		}
		if s.run(r); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	s.wantOffsetAt(now-2*day, 2)
	if s.due(Retention{Expiry: day}); s.p.Stats().Messages != 0 {
		t.Errorf("after the expiry: %+v", s.p.Stats())
	}
}

func TestOldMessagesAreNotSealedDuringARestore(t *testing.T) {
	s := newShelf(t, 1<<20)
	s.clock.Advance(year)
	old, daily := s.clock.Now()-3*day, keepAll()
	daily.SealAge = day
	for offset := range uint64(3) {
		r := &Send{Restored: true, Batch: offsetBatch(offset, 1, 10)}
		r.Batch.Stamp(3, offset, old)
		if s.run(r); r.Err != nil {
			t.Fatal(r.Err)
		}
		s.clock.Advance(50 * time.Second)
		if steps := s.due(daily); steps != nil {
			t.Fatalf("after batch %d: %v", offset, steps)
		}
	}
	s.clock.Advance(10 * time.Second)
	if steps := s.due(daily); !slices.Equal(steps, []CutKind{SealSegment}) {
		t.Errorf("after the restore: %v", steps)
	}
}
