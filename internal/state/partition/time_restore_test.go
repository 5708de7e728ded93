package partition

import "testing"

func TestRestoreKeepsAStepBackAtASegmentBoundary(t *testing.T) {
	s := newShelf(t, 1<<20)
	s.clock.Advance(year)
	now := s.clock.Now()
	for offset, timestamp := range []uint64{now + 365*day, now - 3*day, now - 2*day} {
		r := &Send{Restored: true, Batch: offsetBatch(uint64(offset), 1, 10)}
		r.Batch.Stamp(3, uint64(offset), timestamp)
		if data := s.p.Preface(r); data != nil {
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
