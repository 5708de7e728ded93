package segment

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// lent is memory whose uses are counted, and that is spoilt when the last one ends.
type lent struct {
	b    []byte
	uses atomic.Int32
}

func (m *lent) Retain()   { m.uses.Add(1) }
func (m *lent) Size() int { return cap(m.b) }
func (m *lent) Release() {
	if m.uses.Add(-1) == 0 {
		for i := range m.b {
			m.b[i] = 0xDB
		}
	}
}

func lend(es []record.Entry) (ms []*lent) {
	for i := range es {
		m := &lent{b: es[i].Data}
		m.uses.Store(1)
		es[i].Mem = m
		ms = append(ms, m)
	}
	return ms
}

func wantUses(t *testing.T, what string, ms []*lent, want ...int32) {
	t.Helper()
	for i, m := range ms {
		if got := m.uses.Load(); got != want[min(i, len(want)-1)] {
			t.Errorf("%s: batch %d has %d uses, want %d", what, i, got, want[min(i, len(want)-1)])
		}
	}
}

// TestMemoryIsUsedAgain: the log ends its use of an entry's memory when the entry leaves the tail cache, a reader when its
// result is released, and memory that went out without an end is never used again.
func TestMemoryIsUsedAgain(t *testing.T) {
	e := newEnv(t, Options{})
	rng := rand.New(rand.NewPCG(3, 1))
	es := nextBatches(e.l, rng, 1, 4, 2, 3000)
	want := recordtest.Messages(es[1].Data)
	ms := lend(es)
	w, err := e.l.Append(es)
	if err != nil {
		t.Fatal(err)
	}
	wantUses(t, "placed", ms, 1)
	if err := w.Do(); err != nil {
		t.Fatal(err)
	}
	w.Release()
	wantUses(t, "written", ms, 1)

	var r consumer
	if err := r.read(e.l, 2, 2, 1, e.l.NextOffset()); err != nil {
		t.Fatal(err)
	}
	wantUses(t, "read", ms, 1, 2, 1, 1)
	e.l.Applied(e.l.LastIndex())
	e.l.evict(es[1].Index, 1<<60)
	wantUses(t, "evicted while being read", ms, 0, 1, 1, 1)
	if got, err := parseRead(&r); err != nil || len(got) == 0 || recordtest.SameMessages(got, want[:len(got)]) != nil {
		t.Errorf("the reader has %d messages, %v", len(got), err)
	}
	r.Release()
	r.Release()
	wantUses(t, "released", ms, 0, 0, 1, 1)

	got, err := e.l.Entries(es[2].Index, es[2].Index+1, 1)
	if err != nil || len(got) != 1 {
		t.Fatal(got, err)
	}
	e.l.Evict()
	wantUses(t, "all evicted", ms, 0, 0, 1, 0)

	// What is cut may still be in a write.
	cut := nextBatches(e.l, rng, 1, 2, 2, 3000)
	cs := lend(cut)
	w, err = e.l.Append(cut)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Do(); err != nil {
		t.Fatal(err)
	}
	w.Release()
	e.put(record.Entry{Index: cut[0].Index, Term: 2})
	wantUses(t, "cut", cs, 1)
	e.reopen(0)
	checkReads(t, e.l, func() []record.Entry {
		all, err := allEntries(e.l, 1)
		if err != nil {
			t.Fatal(err)
		}
		return all
	}(), rng)
}

// TestLargeBatch: a batch that is larger than the reader wants takes none of its memory, and a reader of one batch keeps no others.
func TestLargeBatch(t *testing.T) {
	e := newEnv(t, Options{})
	es := nextBatches(e.l, rand.New(rand.NewPCG(4, 1)), 1, 3, 1, 300_000)
	ms := lend(es)
	e.put(es...)
	e.l.Applied(e.l.LastIndex())
	size := len(es[0].Data)
	for _, from := range []string{"memory", "the file"} {
		r := consumer{Query: reader.Query{MaxBatch: size - 1}}
		err := r.read(e.l, 0, 1, 1<<20, e.l.NextOffset())
		if large, ok := errors.AsType[*reader.LargeError](err); !ok || large.Size != size {
			t.Errorf("%s: %v, want one of %d bytes", from, err, size)
		}
		r.Release()
		r.MaxBatch = size
		if err := r.read(e.l, 0, 1, 1<<20, e.l.NextOffset()); err != nil || r.Count != 1 {
			t.Errorf("%s: %d messages, %v", from, r.Count, err)
		}
		if from == "memory" {
			wantUses(t, "read", ms, 2, 1, 1)
		}
		r.Release()
		e.l.Evict()
		wantUses(t, "evicted", ms, 0)
	}
}

// TestMemoryUnderReaders: readers of a log whose cache is too small for what they read never see memory that was spoilt.
func TestMemoryUnderReaders(t *testing.T) {
	l, _, err := List(vfs.NewMem(1), testDir).Open(Options{Group: testGroup, Cache: NewCache(30_000)}, 0)
	if err != nil {
		t.Fatal(err)
	}
	var limit atomic.Uint64
	var done atomic.Bool
	var wg sync.WaitGroup
	for r := range uint64(3) {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(r, 7))
			var buf consumer
			for !done.Load() {
				end := limit.Load()
				from := end - min(end, rng.Uint64N(20)+1)
				if err := buf.read(l, from, 10, 1+rng.IntN(20_000), end); err != nil {
					t.Error(err)
				}
				if _, err := parseRead(&buf); err != nil {
					t.Errorf("from %d: %v", from, err)
				}
				buf.Release()
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, 7))
	for range 400 {
		es := nextBatches(l, rng, 1, 1, 2, 4000)
		lend(es)
		putIn(t, l, es...)
		l.Applied(l.LastIndex())
		limit.Store(l.NextOffset())
	}
	done.Store(true)
	wg.Wait()
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}
