package partition

import (
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/wire"
)

// transactionalLog writes transactions to a shelf, and knows which messages are visible.
type transactionalLog struct {
	*shelf

	open      map[int64]*openBatches
	number    txn.Number
	committed []uint64 // plain messages too, in any order
}

type openBatches struct {
	grant    txn.Grant
	offsets  []uint64
	sequence int32
}

func newTransactionalLog(s *shelf) *transactionalLog {
	return &transactionalLog{shelf: s, open: map[int64]*openBatches{}}
}

func (l *transactionalLog) plain(count, payload int) {
	l.committed = append(l.committed, seq(l.send(count, payload).BaseOffset, uint64(count))...)
}

// compact replaces the log from start up to the stable offset with two thirds of its visible messages, including the last.
func (l *transactionalLog) compact(start uint64) {
	visible, boundary := l.visible(start), l.p.Ends().Stable
	if len(visible) == 0 {
		return
	}
	deleted := func(offset uint64) bool { return offset%3 == 0 && offset < visible[len(visible)-1] }
	var out PollResult
	defer out.Release()
	if err := l.p.Poll(PollQuery{Strategy: wire.FromFirst(), Count: math.MaxUint32, Form: reader.AsStored}, &out); err != nil {
		l.t.Fatal(err)
	}
	var builder record.KeptBuilder
	k := record.Kept{Base: start, Next: boundary, First: true, Last: true}
	for _, r := range out.Stored() {
		run := record.Run{Base: record.BaseOffset(r.Data), Time: record.BaseTimestamp(r.Data), Origin: 1, Term: 1}
		for _, m := range recordtest.Messages(r.Data) {
			if m.Offset >= start && !deleted(m.Offset) {
				builder.Add(&run, []byte(m.Frame))
				k.Messages, k.Time = k.Messages+1, run.Time
			}
		}
	}
	l.committed = slices.DeleteFunc(l.committed, deleted)
	l.applyEntry(l.place(builder.Finish(record.AppendControl(nil, record.KindKept, nil), 3, k), nil), nil)
	if got := l.p.Image().Boundary(); got != boundary {
		l.t.Fatalf("the boundary is %d, want %d", got, boundary)
	}
}

func (l *transactionalLog) write(producer int64, count, payload int) {
	l.t.Helper()
	o := l.open[producer]
	if o == nil {
		l.number++
		o = &openBatches{grant: txn.Grant{Producer: txn.Producer{ID: producer, Epoch: int16(l.number)}, Number: l.number, Seen: l.index}}
		l.open[producer] = o
	}
	s := &Send{Batch: offsetBatch(l.p.admitNext, count, payload), Grant: o.grant, Sequence: o.sequence}
	if l.run(s); s.Err != nil {
		l.t.Fatal(s.Err)
	}
	o.offsets, o.sequence = append(o.offsets, seq(s.BaseOffset, uint64(count))...), o.sequence+int32(count)
}

func (l *transactionalLog) end(producer int64, commit bool) {
	l.t.Helper()
	o := l.open[producer]
	m := &Marker{Marker: txn.Marker{Producer: o.grant.Producer, Number: o.grant.Number, Commit: commit}, Done: func(*Marker) {}}
	if l.run(m); m.Err != nil {
		l.t.Fatal(m.Err)
	}
	if delete(l.open, producer); commit {
		l.committed = append(l.committed, o.offsets...)
	}
}

func (l *transactionalLog) gap(count uint32) {
	l.t.Helper()
	s := &Send{Batch: recordtest.Gap(l.p.admitNext, l.clock.Now(), count), Restored: true}
	if l.run(s); s.Err != nil {
		l.t.Fatal(s.Err)
	}
}

// visible returns the offsets from a given one on that a poll may get.
func (l *transactionalLog) visible(from uint64) []uint64 {
	stable := uint64(math.MaxUint64)
	for _, o := range l.open {
		stable = min(stable, o.offsets[0])
	}
	slices.Sort(l.committed)
	return slices.DeleteFunc(slices.Clone(l.committed), func(offset uint64) bool { return offset < from || offset >= stable })
}

// want polls, and returns the current offset of the result.
func (l *transactionalLog) want(from wire.PollingStrategy, count uint32, want []uint64) uint64 {
	l.t.Helper()
	var out PollResult
	defer out.Release()
	if err := l.p.Poll(PollQuery{Strategy: from, Count: count}, &out); err != nil {
		l.t.Fatal(err)
	}
	if got := out.offsets(l.t); !slices.Equal(got, want) {
		l.t.Fatalf("%d messages from %+v, ends %+v: got %v, want %v", count, from, l.p.Ends(), got, want)
	}
	return out.CurrentOffset
}

func TestCurrentOffsetWithTransactions(t *testing.T) {
	t.Parallel()
	l := newTransactionalLog(newShelf(t, 1<<20))
	current := func(what string, from wire.PollingStrategy, count uint32, offsets []uint64, want uint64) {
		t.Helper()
		if got := l.want(from, count, offsets); got != want {
			t.Errorf("%s: current offset %d, want %d", what, got, want)
		}
	}
	l.write(1, 2, 10)
	current("only an open transaction", wire.FromFirst(), 10, nil, 0)
	if s := l.p.Stats(); s.Readable() != 0 || s.Messages != 0 || s.NextOffset != 2 {
		t.Errorf("got %+v", s)
	}
	l.end(1, true) // 2
	l.write(1, 2, 10)
	l.end(1, false) // 5
	current("all", wire.FromFirst(), 10, []uint64{0, 1}, 1)
	current("a part", wire.FromFirst(), 1, []uint64{0}, 1)
	current("caught up", wire.FromOffset(2), 10, nil, 1)
	current("among hidden offsets", wire.FromOffset(5), 10, nil, 4)
	current("beyond the log", wire.FromOffset(100), 10, nil, 5)
	if s := l.p.Stats(); s.Readable() != 2 || s.CurrentOffset != 1 || s.Messages != 2 || l.p.CurrentOffset() != 1 {
		t.Errorf("got %+v", s)
	}

	l.write(2, 1, 10) // 6
	l.plain(1, 10)
	current("before an open transaction", wire.FromFirst(), 10, []uint64{0, 1}, 1)
	current("the last before an open transaction", wire.FromLast(), 1, []uint64{1}, 1)
	current("caught up with an open transaction", wire.FromOffset(2), 10, nil, 1)
	l.end(2, false)
	current("after the abort", wire.FromOffset(2), 10, []uint64{7}, 7)
}

func TestPollsAgainstAModelOfTransactions(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	for name, cache := range map[string]int64{"files": 0, "both": 20 << 10, "memory": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(testseed.Get(t), uint64(cache)))
			l := newTransactionalLog(newShelfWith(t, segment.Options{SegmentBytes: 30_000, Cache: segment.NewCache(cache)}))
			firstAt := map[uint64]uint64{} // the next offset by time
			for step := range 1200 {
				l.clock.Advance(time.Millisecond)
				firstAt[l.clock.Now()] = l.p.NextOffset()
				switch producer, n := rng.Int64N(3), rng.IntN(40); {
				case n == 0:
					l.gap(1 + rng.Uint32N(500))
				case n < 4:
					l.plain(1+rng.IntN(4), 10)
				case n < 20 && l.open[producer] != nil:
					l.end(producer, rng.IntN(4) < step/100%4) // some phases have only aborts
				default:
					l.write(producer, 1+rng.IntN(4), 10)
				}
				start := l.p.Stats().FirstOffset
				if step%500 == 499 {
					start += rng.Uint64N(l.p.NextOffset() - start)
					l.run(&Cut{Kind: TrimBelow, Value: start})
				} else if step%350 == 349 {
					l.compact(start)
				}

				count, from := 1+rng.Uint32N(1<<rng.IntN(9)), rng.Uint64N(l.p.NextOffset()+2)
				first := func(from uint64) []uint64 {
					all := l.visible(max(from, start))
					return all[:min(len(all), int(count))]
				}
				all := l.visible(start)
				l.want(wire.FromLast(), count, all[len(all)-min(len(all), int(count)):])
				at := l.clock.Now() - 1000*rng.Uint64N(uint64(step)+1)
				l.want(wire.FromTimestamp(at), count, first(firstAt[at]))
				got := first(from)
				current := l.want(wire.FromOffset(from), count, got)
				if n := len(got); n > 0 && (current < got[n-1] || (n < int(count) || len(l.open) == 0) && current != all[len(all)-1]) {
					t.Fatalf("current offset %d after %v of %v", current, got, all)
				}
			}
		})
	}
}

func TestAbortsFromIndexRecordsAreHidden(t *testing.T) {
	t.Parallel()
	l := newTransactionalLog(newShelf(t, 1<<20))
	l.write(9, 1, 1) // it spans all others
	for i := range 3 * abortsPerIndex {
		l.write(1, 1, 1)
		l.end(1, i%100 == 0)
	}
	l.write(9, 1, 1)
	l.end(9, false)
	entries := l.p.Tick(0)
	for _, data := range entries {
		l.applyEntry(l.place(data, nil), nil)
	}
	if len(entries) == 0 {
		t.Fatal("no index record was written")
	}
	l.want(wire.FromFirst(), 1000, l.visible(0))
	l.want(wire.FromLast(), 30, l.visible(0)[1:])
}

func TestGapsOfAnySize(t *testing.T) {
	t.Parallel()
	l := newTransactionalLog(newShelf(t, 1<<20))
	l.plain(1, 1)
	for range 4 {
		l.gap(record.MaxGap)
	}
	l.plain(2, 1)
	l.gap(record.MaxGap)
	l.want(wire.FromFirst(), 10, l.visible(0))
	l.want(wire.FromOffset(5), 10, l.visible(5))
	l.want(wire.FromLast(), 3, l.visible(0))

	var out PollResult
	defer out.Release()
	records := 0
	for from := uint64(5); from < l.p.NextOffset(); from = out.Next {
		q := PollQuery{Strategy: wire.FromOffset(from), Count: math.MaxUint32, Isolation: ReadCommitted, Form: reader.AsStored}
		if err := l.p.Poll(q, &out); err != nil || out.Count == 0 {
			t.Fatalf("offset %d: %d messages, %v", from, out.Count, err)
		}
		records += len(out.Stored())
	}
	if records != 6 {
		t.Errorf("a fetch got %d records", records)
	}
}

// slowClock makes each read of a poll take 100 ms.
type slowClock struct{ *clock.Manual }

func (c slowClock) Mono() time.Duration {
	c.Advance(100 * time.Millisecond)
	return c.Manual.Mono()
}

func TestLongAbortedRangeIsSkippedInSteps(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	l := newTransactionalLog(newShelf(t, 16<<20))
	l.plain(1, 10)
	for range 100 {
		l.write(1, 1, 1<<20)
	}
	l.end(1, false)
	l.plain(1, 10)
	l.p.cfg.Clock = slowClock{l.clock}
	for _, c := range []struct {
		from wire.PollingStrategy
		want []uint64
	}{{wire.FromOffset(1), []uint64{102}}, {wire.FromLast(), []uint64{0, 102}}} {
		l.p.state.transactions.hidden.ranges = nil
		attempts := func() (n int) {
			var out PollResult
			defer out.Release()
			for n = 1; n < 20; n++ {
				// MaxBatch fails a poll that loads an aborted batch.
				if err := l.p.Poll(PollQuery{Strategy: c.from, Count: 2, MaxBytes: 4096, MaxBatch: 4096}, &out); !errors.Is(err, ErrSkipping) {
					if err != nil || !slices.Equal(out.offsets(t), c.want) {
						t.Fatalf("%+v: %d messages from %d, %v", c.from, out.Count, out.First, err)
					}
					break
				}
			}
			return n
		}
		if first, second := attempts(), attempts(); first < 2 || first > 10 || second != 1 {
			t.Errorf("%+v took %d attempts, and then %d", c.from, first, second)
		}
	}

	l.p.state.transactions.hidden.ranges = nil
	l.want(wire.FromFirst(), 2, []uint64{0}) // what it has is delivered when the time is up
	l.p.state.transactions.hidden.ranges, l.p.cfg.Clock = nil, l.clock
	l.want(wire.FromFirst(), 2, []uint64{0, 102})

	l.run(&Cut{Kind: PurgeAll, Value: 1})
	l.committed = nil
	l.plain(3, 10)
	l.want(wire.FromOffset(1), 10, []uint64{1, 2})
}

func TestHiddenRangesAreBounded(t *testing.T) {
	t.Parallel()
	var h hiddenRanges
	const of = 7 // the generation
	for i := range uint64(3 * maxHiddenRanges) {
		h.add(of, offsetRange{10 * i, 10*i + 2}, maxHiddenRanges)
		h.add(of, offsetRange{10*i + 2, 10*i + 5}, maxHiddenRanges)
		if h.skip(of, 0) != 5 || h.skip(of, 10*i+1) != 10*i+5 || h.skip(of, 10*i+5) != 10*i+5 || len(h.ranges) > maxHiddenRanges {
			t.Fatalf("after %d: %v", i, h.ranges)
		}
	}
}

// A skipped batch must not cost a buffer of the size of the whole read.
func TestSkippingTakesLittleMemory(t *testing.T) {
	testrace.SkipSequential(t)
	l := newTransactionalLog(newShelfWith(t, segment.Options{SegmentBytes: 128 << 20, Cache: segment.NewCache(0)}))
	for range 200 {
		l.plain(1, 10)
		l.write(1, 1, 16<<10)
	}
	l.end(1, false)
	for range 60 { // records this large are read one at a time
		l.plain(1, 1<<20)
	}
	var out PollResult
	defer out.Release()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := l.p.Poll(PollQuery{Strategy: wire.FromFirst(), Count: 200}, &out)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || out.Count != 200 || allocated > 32<<20 {
		t.Errorf("%d messages took %d bytes: %v", out.Count, allocated, err)
	}
}

func TestRebalanceDoesNotWaitForAMarker(t *testing.T) {
	t.Parallel()
	l := newTransactionalLog(newShelf(t, 1<<20))
	l.write(1, 2, 10)
	l.end(1, true)
	if err := l.p.Lead(2, true); err != nil {
		t.Fatal(err)
	}
	for offset, want := range []bool{false, true} {
		l.run(&OffsetWrite{Op: StoreOffset, Kind: wire.ConsumerGroup, Key: 7, Offset: uint64(offset)})
		if got := l.p.Drained(7, wire.U128{Lo: 1}, 0); got != want {
			t.Errorf("after the commit of %d: drained %v", offset, got)
		}
	}
}

// Trims and purges drop aborts while polls are reading the batches that they describe.
func TestConcurrentPollsNeverSeeAbortedMessages(t *testing.T) {
	t.Parallel()
	const committedSize, abortedSize = 10, 20
	l := newTransactionalLog(newShelf(t, 20_000))
	var done atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer done.Store(true)
	for _, from := range []wire.PollingStrategy{wire.FromFirst(), wire.FromLast()} {
		readers.Go(func() {
			var out PollResult
			defer out.Release()
			for !done.Load() {
				if err := l.p.Poll(PollQuery{Strategy: from, Count: 50}, &out); err != nil {
					t.Error(err)
					return
				}
				for m := range (&wire.PolledMessages{Records: slices.Concat(out.Records()...)}).Messages() {
					if len(m.Payload) != committedSize {
						t.Errorf("%+v got the aborted message at offset %d", from, m.Offset)
						return
					}
				}
				runtime.Gosched()
			}
		})
	}
	for round := range uint64(600) {
		l.write(1, 2, abortedSize)
		l.write(2, 1, committedSize)
		l.end(2, true)
		l.end(1, false)
		if round%100 == 99 {
			l.run(&Cut{Kind: PurgeAll, Value: round})
		} else if round%10 == 9 {
			l.run(&Cut{Kind: TrimBelow, Value: l.p.NextOffset() - 7})
		}
		runtime.Gosched()
	}
}

// An export reads a batch again if the log starts inside it. A trim between the two reads must not reveal an aborted batch.
func TestTrimBetweenTheReadsOfAnExport(t *testing.T) {
	t.Parallel()
	l := newTransactionalLog(newShelf(t, 1<<20))
	l.plain(4, 10)
	l.write(1, 2, 10)
	l.end(1, false)
	l.plain(1, 10)
	q := PollQuery{Strategy: wire.FromOffset(0), Count: math.MaxUint32, Isolation: Decided, StartInBatch: 2}
	var out PollResult
	defer out.Release()

	l.run(&Cut{Kind: TrimBelow, Value: 2})
	err := l.p.Poll(q, &out)
	if err != nil || out.First != 0 || out.Count != 5 {
		t.Errorf("%d messages from offset %d, want 5 from 0; %v", out.Count, out.First, err)
	}
	l.run(&Cut{Kind: TrimBelow, Value: l.p.NextOffset() - 1})
	err = l.p.Poll(q, &out)
	if !errors.Is(err, wire.ErrTransientNotAccepted) {
		t.Errorf("after another trim: %d messages, %v", out.Count, err)
	}
}
