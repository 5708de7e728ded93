package partition

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// abortMany aborts n transactions of one message each.
func (s *shelf) abortMany(n int) (aborts []txn.Abort) {
	for range n {
		first := s.p.admitNext
		g := grantTo(s.p, 1, int16(first/2), txn.Number(16*(first+1)))
		g.Producer.ID += int64(s.p.state.generation)
		s.run(sendUnder(g, 0, 1))
		s.run(markerFor(g, false))
		aborts = append(aborts, abortOf(g.Producer.ID, first, first+1))
	}
	return aborts
}

func (s *shelf) applyAll(entries [][]byte) {
	for _, data := range entries {
		s.applyEntry(s.place(data, nil), nil)
	}
}

func TestManyAbortsThenASnapshot(t *testing.T) {
	testrace.SkipSequential(t)
	s := newShelfWith(t, segment.Options{SegmentBytes: 1 << 20, Cache: segment.NewCache(0)})
	long := grantTo(s.p, 99, 0, 16)
	s.run(sendUnder(long, 0, 2))
	var want []txn.Abort
	for range 10 {
		want = append(want, s.abortMany(1000)...)
		s.applyAll(s.p.Tick(0))
	}
	s.run(markerFor(long, false))
	next := s.p.NextOffset()
	want = slices.Insert(want, 0, abortOf(99, 0, next-1))
	checkpoint := s.p.Checkpoint(nil)
	if len(checkpoint) > 2*abortsPerIndex*abortLen+1000 {
		t.Errorf("the checkpoint has %d bytes", len(checkpoint))
	}

	// A snapshot is the checkpoint and a copy of the segments. Replaying the whole log must give the same state.
	index := s.index
	s.fs = s.fs.KillClone()
	if s.open(nil, 0); !bytes.Equal(s.p.Checkpoint(nil), checkpoint) {
		t.Error("the replay gives another state")
	}
	s.fs = s.fs.KillClone()
	s.open(checkpoint, index)
	expectEnds(t, s.p, Ends{next, next, 0})
	expectAborts(t, s.p, 0, next, want...)
	for _, i := range []int{1, 1024, 1025, 5000, 10_000} {
		expectAborts(t, s.p, want[i].MarkerOffset, want[i].MarkerOffset+1, want[0], want[i])
	}

	// The trim ends within an index record, and deletes the segments of others.
	if err := s.p.Lead(1, true); err != nil {
		t.Fatal(err)
	}
	s.run(&Cut{Kind: TrimBelow, Value: want[6000].MarkerOffset})
	s.log.Checkpointed(s.index)
	if err := s.log.Reap().Do(); err != nil {
		t.Fatal(err)
	}
	expectAborts(t, s.p, 0, next, slices.Concat(want[:1], want[6000:])...)
	s.run(&Cut{Kind: TrimBelow, Value: next})
	if a := &s.p.state.transactions.aborts; len(a.recent)+len(a.indexes) != 0 {
		t.Errorf("%d aborts and %d indexes are left", len(a.recent), len(a.indexes))
	}
}

// Tick does not learn the fate of its proposals, and other entries can come between it and them.
func TestDelayedAbortIndex(t *testing.T) {
	s := newShelf(t, 1<<20)
	want := s.abortMany(2*abortsPerIndex + 10)
	first := s.p.Tick(0)
	if again := s.p.Tick(0); len(first) != 1 || len(again) != 0 {
		t.Fatalf("%d records, and then %d", len(first), len(again))
	}
	s.run(&Cut{Kind: TrimBelow, Value: want[5].FirstOffset})
	s.clock.Advance(abortIndexRetry)
	second := s.p.Tick(0)
	s.applyAll(slices.Concat(first, first, second))
	if expectAborts(t, s.p, 0, maxOffset, want[5:]...); len(s.p.state.transactions.aborts.indexes) != 2 {
		t.Errorf("%d indexes", len(s.p.state.transactions.aborts.indexes))
	}

	s.run(&Cut{Kind: PurgeAll, Value: 1})
	g := grantTo(s.p, 1, 0, 1<<40)
	s.run(sendUnder(g, 0, 1))
	s.run(markerFor(g, false)) // the same abort as the first before the purge
	s.applyAll(first)
	expectAborts(t, s.p, 0, maxOffset, want[0])
}

func TestCorruptAbortIndexFailsTheRead(t *testing.T) {
	s := newShelfWith(t, segment.Options{SegmentBytes: 1 << 30, Cache: segment.NewCache(0)})
	want := s.abortMany(2 * abortsPerIndex)
	at := s.log.Segments()[0].FileBytes
	s.applyAll(s.p.Tick(0))
	checkpoint := s.p.Checkpoint(nil)
	s.fs = s.fs.KillClone()
	s.open(checkpoint, s.index)
	s.fs.Corrupt(s.log.Segments()[0].File, at+1000, 1)
	if _, err := s.p.Aborts(0, 10); !errors.As(err, new(*record.CorruptionError)) {
		t.Errorf("got %v", err)
	}
	expectAborts(t, s.p, 2*abortsPerIndex, maxOffset, want[abortsPerIndex:]...)
}

func TestCompactionDropsAborts(t *testing.T) {
	s := newShelf(t, 1<<20)
	want := s.abortMany(3)
	s.applyAll([][]byte{keptEntry(record.Kept{Next: 3, First: true, Last: true})})
	expectAborts(t, s.p, 0, 6, want[1:]...)
	checkpoint := s.p.Checkpoint(nil)
	s.fs = s.fs.KillClone()
	if s.open(checkpoint, s.index); !bytes.Equal(s.p.Checkpoint(nil), checkpoint) {
		t.Error("the checkpoint changed")
	}
	expectAborts(t, s.p, 0, 6, want[1:]...)
}

// Whenever a reader looks, the aborts are complete below the stable offset that it has seen.
func TestAbortsAreCompleteBelowTheStableOffset(t *testing.T) {
	s := newShelf(t, 1<<20)
	var stop atomic.Bool
	var readers sync.WaitGroup
	readers.Go(func() {
		for !stop.Load() {
			ends := s.p.Ends()
			aborts, err := s.p.Aborts(0, ends.Stable)
			if err != nil || ends.Stable%2 != 0 || ends.Readable != 0 || uint64(len(aborts)) != ends.Stable/2 {
				t.Errorf("%d aborts below %+v, %v", len(aborts), ends, err)
				return
			}
			s.p.OpenTransactions()
		}
	})
	for range 35 {
		s.abortMany(100)
		s.applyAll(s.p.Tick(0))
	}
	stop.Store(true)
	readers.Wait()
}
