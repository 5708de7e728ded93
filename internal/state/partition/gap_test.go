package partition

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// gapBefore requires a gap, offers a send, and returns how many offsets were skipped.
func (s *shelf) gapBefore(send *Send, hasGroups bool) (skipped uint64) {
	s.t.Helper()
	end := s.p.NextOffset()
	if err := s.p.RequireGap(hasGroups, func(_, count uint64) { skipped = count }); err != nil {
		s.t.Fatal(err)
	}
	if data, own := s.p.Preface(send); data != nil {
		s.applyEntry(s.place(data, nil), own)
	}
	if s.p.GapDue() || s.p.NextOffset() != end+skipped {
		s.t.Fatalf("due: %t; the end went from %d to %d with a gap of %d", s.p.GapDue(), end, s.p.NextOffset(), skipped)
	}
	return skipped
}

func iggySend() *Send { return &Send{Batch: offsetBatch(0, 1, 10)} }

func TestSizeOfTheGap(t *testing.T) {
	s := newShelf(t, 1<<20)
	want := func(situation string, size uint64) {
		t.Helper()
		if got := s.gapBefore(iggySend(), false); got != size {
			t.Errorf("%s: a gap of %d, want %d", situation, got, size)
		}
	}
	want("empty log", MinGap)
	for range 8 {
		s.clock.Advance(11 * time.Second)
		s.send(5000, 10)
	}
	s.clock.Advance(time.Hour)
	want("six batches in the last minute", 4*6*5000)
	want("everything after a gap was lost", 4*6*5000)
	s.send(10, 10)
	want("soon after two gaps", 4*6*5000)
	s.clock.Advance(time.Hour)
	s.send(10, 10)
	want("quiet minute", MinGap)
}

func TestOnlyPartitionsOfIggyClientsGetAGap(t *testing.T) {
	for name, tt := range map[string]struct {
		use       func(*shelf)
		hasGroups bool
		want      uint64
	}{
		"only Kafka": {use: func(*shelf) {}},
		"group":      {func(*shelf) {}, true, MinGap},
		"batch":      {func(s *shelf) { s.send(1, 10) }, false, MinGap},
		"consumer":   {func(s *shelf) { s.run(&OffsetWrite{Op: StoreOffset, Kind: wire.ConsumerSingle, Key: 1}) }, false, MinGap},
	} {
		s := newShelf(t, 1<<20)
		s.run(sequencedSend(record.Kafka, 1, 0, 0, 1))
		tt.use(s)
		s.run(sequencedSend(record.Kafka, 1, 0, 1, 1))
		if got := s.gapBefore(sequencedSend(record.Kafka, 1, 0, 2, 1), tt.hasGroups); got != tt.want {
			t.Errorf("%s: a gap of %d, want %d", name, got, tt.want)
		}
	}
}

func TestMirrorGetsNoGap(t *testing.T) {
	s := newShelf(t, 1<<20)
	s.p.mirror = new(mirror)
	if got := s.gapBefore(iggySend(), true); got != 0 {
		t.Errorf("a gap of %d", got)
	}
}

func TestGapIsProposedOnceUnlessItIsDropped(t *testing.T) {
	s := newShelf(t, 1<<20)
	if err := s.p.RequireGap(true, func(_, _ uint64) {}); err != nil {
		t.Fatal(err)
	}
	if data, _ := s.p.Preface(&Send{Batch: offsetBatch(0, 1, 10), Restored: true}); data != nil {
		t.Fatal("a gap interrupts a restore")
	}
	for range 2 {
		send := iggySend()
		_, own := s.p.Preface(send)
		s.p.Admit(send)
		if again, _ := s.p.Preface(iggySend()); again != nil || send.BaseOffset != MinGap {
			t.Fatalf("the send is at %d, and then comes % x", send.BaseOffset, again)
		}
		s.p.Rejected([]replica.Request{send, own})
		own.Fail(replica.ErrNotAdmitted)
	}
}
