package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// TestFormat checks every byte of a small file against docs/internals/storage-format.md.
func TestFormat(t *testing.T) {
	e := newEnv(t, Options{})
	batch := recordtest.Batch(0, 1000, []byte("hello"), []byte("world!"))
	commands := record.AppendControl(nil, record.KindCommands, []byte("abc"))
	e.put(record.Entry{Index: 1, Term: 5, Data: nil}, record.Entry{Index: 2, Term: 5, Data: batch},
		record.Entry{Index: 3, Term: 6, Data: commands})
	got, err := vfs.ReadFile(e.fs, testDir+"/0/00000000000000000000.log", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	u64 := func(b []byte, v ...uint64) []byte {
		for _, x := range v {
			b = le.AppendUint64(b, x)
		}
		return b
	}
	sum := func(before uint64, header []byte) uint64 { return xxh3.Hash(append(u64(nil, before), header...)) }

	file := u64([]byte("WPSEG\x00\x00\x01"), testGroup, 1, 0, 0, 0, 0)
	file = u64(file, xxh3.Hash(file))

	term := u64([]byte("\xffCTL\x01\x00\x01\x00"), 64, 5, 1, 0, xxh3.Hash(nil), 0)
	chain1 := sum(0, term)
	file = append(file, u64(term, chain1)...)

	h := bytes.Clone(batch[:256])
	copy(h[88:], u64(nil, 5, 2, chain1))
	chain2 := sum(chain1, h[:248])
	copy(h[248:], u64(nil, chain2))
	file = append(append(file, h...), batch[256:]...)

	control := u64([]byte("\xffCTL\x03\x00\x01\x00"), 72, 6, 3, chain2, xxh3.HashString("abc"), 3)
	file = append(u64(append(file, control...), sum(chain2, control)), "abc\x00\x00\x00\x00\x00"...)
	if d := cmp.Diff(file, got); d != "" {
		t.Error(d)
	}
	if got := le.Uint32(batch[52:]); got != 1|1<<16 {
		t.Errorf("stamp kind %x", got)
	}
	want := record.Origin{ClientLo: 0x1111, ClientHi: 0x2222, Request: 1, User: 9, Flags: 4}
	if o := record.GetOrigin(batch); o != want {
		t.Errorf("origin %+v, want %+v", o, want)
	}
	pos, err := e.l.stateAfter(2)
	if err != nil || pos.Index != 2 || pos.Term != 5 || pos.Offset != 2 || pos.Chain != chain2 || pos.Timestamp != 1000 ||
		pos.Generation != 0 {
		t.Errorf("position %+v, %v", pos, err)
	}
}

func TestAppendReopenRead(t *testing.T) {
	for _, size := range []int{10, 900, 3000, 200_000} {
		if raceEnabled && size > 3000 {
			continue // one goroutine, and much memory
		}
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, uint64(size)))
			e := newEnv(t, Options{SegmentBytes: int64(size) * 40})
			var want []record.Entry
			for i := range 40 {
				switch i % 5 {
				case 3:
					c := record.Entry{Index: e.l.LastIndex() + 1, Term: 2,
						Data: record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, rng.IntN(3000)))}
					e.put(c)
					want = append(want, c)
				case 4:
					c := record.Entry{Index: e.l.LastIndex() + 1, Term: 2, Data: nil}
					e.put(c)
					want = append(want, c)
				default:
					want = append(want, e.append(rng, 2, 1+rng.IntN(3), 1+rng.IntN(5), size)...)
				}
			}
			check := func(what string) {
				t.Helper()
				for _, n := range []int{1, 5000, 1 << 30} {
					got, err := allEntries(e.l, n)
					if err != nil {
						t.Fatalf("%s: %v", what, err)
					}
					if err := sameEntries(got, want); err != nil {
						t.Fatalf("%s, %d bytes: %v", what, n, err)
					}
				}
				checkReads(t, e.l, want, rng)
			}
			check("memory")
			e.l.Applied(e.l.LastIndex())
			e.l.evict(e.l.LastIndex()/2, 1<<60)
			check("half in memory")
			e.l.Evict()
			check("file")
			if e.l.Extent().Segments < 2 {
				t.Fatalf("%d segments", e.l.Extent().Segments)
			}
			before := e.l.Segments()
			e.reopen(0)
			if d := cmp.Diff(before, e.l.Segments()); d != "" {
				t.Error(d)
			}
			check("reopened")
			e.append(rng, 3, 1, 1, 10)
			if st := e.l.o.Cache.Stats(); st.Misses == 0 || st.EntryMisses == 0 {
				t.Errorf("nothing was read from the file: %+v", st)
			}
		})
	}
}

// checkReads compares reads of all shapes with the entries.
func checkReads(t *testing.T, l *Log, entries []record.Entry, rng *rand.Rand) {
	t.Helper()
	var all []recordtest.Message
	for _, e := range entries {
		if record.IsData(e.Data) {
			all = append(all, recordtest.Messages(e.Data)...)
		}
	}
	if err := tryReads(l, all, rng); err != nil {
		t.Fatal(err)
	}
}

func tryReads(l *Log, all []recordtest.Message, rng *rand.Rand) error {
	buf := consumer{Cache: reader.NewCache(4000, recordtest.Unpack)}
	if len(all) == 0 {
		return nil
	}
	first := all[0].Offset
	for range 60 {
		buf.Release()
		from := first + uint64(rng.IntN(len(all)+2))
		count := uint32(1 + rng.IntN(2*len(all)))
		limit := from + uint64(rng.IntN(len(all)+2))
		if rng.IntN(3) == 0 {
			limit = ^uint64(0)
		}
		maxBytes := 1 << 30
		if rng.IntN(2) == 0 {
			maxBytes = 1 + rng.IntN(20000)
		}
		if err := buf.read(l, from, count, maxBytes, limit); err != nil {
			return fmt.Errorf("read from %d: %w", from, err)
		}
		got, err := parseRead(&buf)
		if err != nil {
			return fmt.Errorf("read from %d, count %d, bytes %d, limit %d: %w", from, count, maxBytes, limit, err)
		}
		want := all[min(int(from-first), len(all)):]
		want = want[:min(len(want), int(count))]
		for len(want) > 0 && want[len(want)-1].Offset >= limit {
			want = want[:len(want)-1]
		}
		if maxBytes < 1<<30 {
			if len(got) == 0 && len(want) > 0 {
				return fmt.Errorf("nothing read from %d", from)
			}
			if buf.Bytes > maxBytes && len(got) > 1 {
				return fmt.Errorf("%d bytes instead of %d", buf.Bytes, maxBytes)
			}
			want = want[:min(len(want), len(got))]
		}
		if err := recordtest.SameMessages(got, want); err != nil {
			return fmt.Errorf("read from %d, count %d, bytes %d, limit %d: %w", from, count, maxBytes, limit, err)
		}
	}
	// From start to end in steps, as a consumer does.
	next, step := first, 500+rng.IntN(5000)
	for next < first+uint64(len(all)) {
		buf.Release()
		if err := buf.read(l, next, uint32(1+rng.IntN(20)), step, ^uint64(0)); err != nil {
			return err
		}
		got, err := parseRead(&buf)
		if err != nil {
			return err
		}
		if len(got) == 0 {
			return fmt.Errorf("nothing read from %d", next)
		}
		if err := recordtest.SameMessages(got, all[next-first:][:len(got)]); err != nil {
			return err
		}
		next = buf.Last + 1
	}
	buf.Release()
	return nil
}

func TestNamesAndRolls(t *testing.T) {
	e := newEnv(t, Options{SegmentBytes: 2000, ControlBytes: 1000})
	rng := rand.New(rand.NewPCG(1, 1))
	control := func(n int) {
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, n))})
	}
	if n := e.l.Extent().Segments; n != 1 || e.l.Extent().Bytes != 0 {
		t.Errorf("new log: %d segments, %d bytes", n, e.l.Extent().Bytes)
	}
	control(600)
	control(600) // 1,328 bytes of control: full
	control(1000)
	e.put(record.Entry{Index: 4, Term: 1, Data: recordtest.Batch(0, 5, recordtest.Payload(rng, 3000))})
	e.put(record.Entry{Index: 5, Term: 1, Data: recordtest.Batch(1, 6, recordtest.Payload(rng, 100))})
	var names []string
	for _, s := range e.l.Segments() {
		names = append(names, strings.TrimPrefix(s.File, testDir+"/"))
	}
	want := []string{
		"0/00000000000000000000.log", "0/00000000000000000000-3.log", "0/00000000000000000000-4.log", "0/00000000000000000001.log",
	}
	if d := cmp.Diff(want, names); d != "" {
		t.Error(d)
	}
	if got := e.l.Extent().Segments; got != 2 {
		t.Errorf("%d segments counted", got)
	}
	if got := e.l.LastSealed(); got != 4 {
		t.Errorf("last sealed %d", got)
	}
	segs := e.l.Segments()
	e.reopen(0)
	if d := cmp.Diff(segs, e.l.Segments()); d != "" {
		t.Error(d)
	}
}

// TestReplicasAreEqual writes the same entries in different portions, with
// restarts, and compares the files.
func TestReplicasAreEqual(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	a, b := newEnv(t, Options{SegmentBytes: 9000}), newEnv(t, Options{SegmentBytes: 9000})
	var all []record.Entry
	for range 60 {
		if rng.IntN(4) == 0 {
			c := record.Entry{Index: a.l.LastIndex() + 1, Term: 1,
				Data: record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, rng.IntN(2000)))}
			a.put(c)
			all = append(all, c)
		}
		all = append(all, a.append(rng, 1, 1, 3, 600)...)
	}
	for len(all) > 0 {
		n := min(len(all), 1+rng.IntN(9))
		b.put(all[:n]...)
		all = all[n:]
		if rng.IntN(3) == 0 {
			b.reopen(0)
		}
	}
	for _, s := range a.l.Segments() {
		x, err := vfs.ReadFile(a.fs, s.File, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		y, err := vfs.ReadFile(b.fs, s.File, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(x, y) {
			t.Errorf("%s differs", s.File)
		}
	}
}

func TestPlaceRefuses(t *testing.T) {
	e := newEnv(t, Options{})
	e.put(record.Entry{Index: 1, Term: 2, Data: nil}, record.Entry{Index: 2, Term: 2, Data: recordtest.Batch(0, 1, []byte("a"))},
		record.Entry{Index: 3, Term: 2, Data: nil})
	e.l.Committed(2)
	noStamp := recordtest.Batch(1, 2, []byte("b"))
	clear(noStamp[52:])
	for _, c := range []struct {
		name string
		e    []record.Entry
		want error
	}{
		{"empty", nil, ErrInvalidEntry},
		{"gap", []record.Entry{{Index: 5, Term: 2, Data: nil}}, ErrInvalidEntry},
		{"committed", []record.Entry{{Index: 2, Term: 3, Data: nil}}, ErrCommitted},
		{"index zero", []record.Entry{{Index: 0, Term: 3, Data: nil}}, ErrInvalidEntry},
		{"term back", []record.Entry{{Index: 4, Term: 1, Data: nil}}, ErrInvalidEntry},
		{"not consecutive", []record.Entry{{Index: 4, Term: 2, Data: nil}, {Index: 6, Term: 2, Data: nil}}, ErrInvalidEntry},
		{"wrong offset", []record.Entry{{Index: 4, Term: 2, Data: recordtest.Batch(2, 1, []byte("b"))}}, ErrInvalidEntry},
		{"wrong offset after cut", []record.Entry{{Index: 3, Term: 3, Data: recordtest.Batch(0, 1, []byte("b"))}}, ErrInvalidEntry},
		{"no stamp", []record.Entry{{Index: 4, Term: 2, Data: noStamp}}, ErrInvalidEntry},
		{"garbage", []record.Entry{{Index: 4, Term: 2, Data: []byte("garbage")}}, ErrInvalidEntry},
		{"purge without body", []record.Entry{{Index: 4, Term: 2, Data: record.AppendControl(nil, record.KindPurge, nil)}}, ErrInvalidEntry},
		{"purge of old generation", []record.Entry{{Index: 4, Term: 2, Data: record.AppendControl(nil, record.KindPurge, make([]byte, 8))}},
			ErrInvalidEntry},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := e.l.Append(c.e); !errors.Is(err, c.want) {
				t.Errorf("got %v", err)
			}
		})
	}
	e.put(record.Entry{Index: 4, Term: 2, Data: recordtest.Batch(1, 2, []byte("b"))})
	if got, err := allEntries(e.l, 1); err != nil || len(got) != 4 {
		t.Errorf("%d entries, %v", len(got), err)
	}
}

func TestTerms(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	e := newEnv(t, Options{SegmentBytes: 400_000})
	var want []uint64
	term := uint64(1)
	for range 300 {
		if rng.IntN(20) == 0 {
			term += 1 + rng.Uint64N(3)
		}
		e.append(rng, term, 1, 1, 20_000)
		want = append(want, term)
	}
	check := func() {
		t.Helper()
		for i, w := range want {
			if got, err := e.l.Term(uint64(i + 1)); err != nil || got != w {
				t.Fatalf("term of %d is %d, %v; want %d", i+1, got, err, w)
			}
		}
		if got, err := e.l.Term(0); err != nil || got != 0 {
			t.Errorf("term before the first: %d, %v", got, err)
		}
		if _, err := e.l.Term(301); !errors.Is(err, ErrOutOfRange) {
			t.Error(err)
		}
	}
	check()
	for _, boot := range []bool{false, true} {
		e.o.SameBoot = boot
		e.reopen(250)
		check()
	}
	e.l.Applied(300)
	e.l.Checkpointed(300)
	e.l.Trim(0, 150)
	if err := e.l.Reap().Do(); err != nil {
		t.Fatal(err)
	}
	first := e.l.FirstIndex()
	if first < 50 || first > 151 {
		t.Fatalf("first index %d", first)
	}
	if _, err := e.l.Term(first - 2); !errors.Is(err, ErrTrimmed) {
		t.Error(err)
	}
	for _, reopen := range []bool{false, true} {
		if reopen {
			e.reopen(300)
		}
		for i := first - 1; i <= 300; i++ {
			if got, err := e.l.Term(i); err != nil || got != want[i-1] {
				t.Fatalf("term of %d is %d, %v; want %d", i, got, err, want[i-1])
			}
		}
	}
}

// Who reads from a time whose messages are in a file that somebody has deleted is told so, and is not given the ones behind them.
func TestOffsetAtTimeOfAMissingFile(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	e := newEnv(t, Options{SegmentBytes: 20_000})
	for range 50 {
		offset := e.l.NextOffset()
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: recordtest.RandomBatch(rng, offset, 1000+offset, 1, 4000)})
	}
	segs := e.l.Segments()
	if err := errors.Join(e.l.Sync(), e.fs.Remove(segs[0].File)); err != nil {
		t.Fatal(err)
	}
	e.reopen(50)
	if offset, _, err := offsetAtTime(e.l, 1001); !errors.As(err, new(*record.CorruptionError)) {
		t.Errorf("offset %d, %v", offset, err)
	}
	there := segs[1].BaseOffset + 1
	if offset, _, err := offsetAtTime(e.l, 1000+there); offset != there || err != nil {
		t.Errorf("offset %d, %v; want %d", offset, err, there)
	}
}

func TestOffsetAtTime(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	e := newEnv(t, Options{SegmentBytes: 300_000})
	type at struct{ ts, offset uint64 }
	var all []at
	ts := uint64(1000)
	for range 200 {
		ts += rng.Uint64N(3) * 5
		b := recordtest.RandomBatch(rng, e.l.NextOffset(), ts, 1+rng.IntN(3), 4000)
		all = append(all, at{ts, record.BaseOffset(b)})
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: b})
		if rng.IntN(6) == 0 {
			e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1,
				Data: record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, 500))})
		}
	}
	check := func() {
		t.Helper()
		for q := uint64(990); q < ts+10; q += 3 {
			want, ok := uint64(0), false
			for _, a := range all {
				if a.ts >= q {
					want, ok = a.offset, true
					break
				}
			}
			got, gotOK, err := offsetAtTime(e.l, q)
			if err != nil || got != want || gotOK != ok {
				t.Fatalf("time %d: %d %v %v, want %d %v", q, got, gotOK, err, want, ok)
			}
		}
	}
	check()
	e.l.Applied(e.l.LastIndex())
	for i := uint64(1); i < e.l.LastIndex(); i += 29 {
		e.l.evict(i, 1<<60)
		check()
	}
	e.l.Evict()
	check()
	e.reopen(0)
	check()
}

func TestPurge(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 5))
	e := newEnv(t, Options{SegmentBytes: 5000})
	old := e.append(rng, 1, 10, 3, 500)
	purge := record.Entry{Index: 11, Term: 1, Data: record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, 1))}
	e.put(purge)
	if got := e.l.NextOffset(); got != 0 {
		t.Errorf("next offset %d", got)
	}
	// Readers see the old generation until the purge is applied.
	e.l.Applied(10)
	checkReads(t, e.l, old, rng)
	fresh := []record.Entry{{Index: 12, Term: 1, Data: recordtest.Batch(0, 5000, []byte("new"))}}
	e.put(fresh...)
	checkReads(t, e.l, old, rng)
	// A purge that was not committed is cut, and the old generation goes on.
	e.put(record.Entry{Index: 11, Term: 2, Data: recordtest.Batch(30, 6000, []byte("other"))})
	if got := e.l.NextOffset(); got != 31 {
		t.Errorf("next offset after the cut %d", got)
	}
	if list, err := e.fs.List(testDir + "/1"); err != nil || len(list) != 0 {
		t.Errorf("left in the new generation: %v %v", list, err)
	}
	purge.Index, purge.Term = 12, 2
	e.put(purge)
	fresh[0].Index, fresh[0].Term = 13, 2
	e.put(fresh...)
	for range 2 {
		e.l.Applied(11)
		if got := e.l.Extent().Bytes; got < 5000 {
			t.Errorf("size %d before the purge is applied", got)
		}
		e.l.Applied(12)
		if e.l.FirstOffset() != 0 || e.l.NextOffset() != 1 || e.l.Extent().Segments != 1 {
			t.Errorf("after the purge: %d..%d, %d segments", e.l.FirstOffset(), e.l.NextOffset(), e.l.Extent().Segments)
		}
		checkReads(t, e.l, fresh, rng)
		if r := e.l.Reap(); r != nil {
			t.Error("reaped without a checkpoint")
		}
		got, err := allEntries(e.l, 1)
		if err != nil || len(got) != 13 {
			t.Fatalf("%d entries, %v", len(got), err)
		}
		e.reopen(0)
	}
	e.l.Applied(13)
	e.l.Evict()
	e.l.Checkpointed(13)
	if err := e.l.Reap().Do(); err != nil {
		t.Fatal(err)
	}
	if list, _ := e.fs.List(testDir); len(list) != 1 || list[0].Name != "1" {
		t.Errorf("directories left: %v", list)
	}
	e.reopen(13)
	checkReads(t, e.l, fresh, rng)
	if e.l.FirstIndex() != 13 {
		t.Errorf("first index %d", e.l.FirstIndex())
	}
}

// A restart returns to the checkpoint, and applies the purge only once a quorum has it. That may take a snapshot with the old image.
func TestPurgeKeepsTheImageOfTheCheckpoint(t *testing.T) {
	e := newEnv(t, Options{SegmentBytes: 5000})
	e.append(rand.New(rand.NewPCG(5, 5)), 1, 20, 3, 500)
	e.l.Applied(20)
	e.l.SetImage(20, Image{Boundary: 3, FirstIndex: 1})
	e.l.Checkpointed(20)
	e.put(record.Entry{Index: 21, Term: 1, Data: record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, 1))})
	e.put(record.Entry{Index: 22, Term: 1, Data: recordtest.Batch(0, 5000, []byte("new"))})
	e.l.SetImage(21, Image{})
	e.l.Applied(22)
	e.l.Evict()

	files, err := e.l.SnapshotFiles(20)
	if err != nil || files[0].First != 1 {
		t.Errorf("a snapshot of the checkpoint has the files %+v: %v", files, err)
	}
	if r := e.l.Reap(); r != nil {
		t.Fatalf("%d segments of the image are deleted", r.Segments())
	}
	e.l.Checkpointed(22)
	if e.l.Reap() == nil || e.l.FirstIndex() != 22 {
		t.Errorf("after the next checkpoint, the log begins at %d", e.l.FirstIndex())
	}
}

// A purge begins offsets again: what was trimmed before it says nothing about them.
func TestTrimBeforePurge(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 8))
	e := newEnv(t, Options{SegmentBytes: 3000})
	e.append(rng, 1, 40, 2, 300)
	e.l.Applied(40)
	e.l.Trim(0, 80)
	if x := e.l.Extent(); x.FirstOffset == 0 || x.Bytes > 3000 || x.Segments != 1 {
		t.Errorf("after the trim: %+v", x)
	}
	e.put(record.Entry{Index: 41, Term: 1, Data: record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, 41))})
	fresh := e.append(rng, 1, 20, 2, 300)
	last := e.l.LastIndex()
	e.l.Applied(last)
	e.l.Checkpointed(last)
	if r := e.l.Reap(); r == nil || r.Do() != nil {
		t.Fatal("the old generation is not deleted")
	}
	checkReads(t, e.l, fresh, rng)
	if e.l.FirstOffset() != 0 {
		t.Errorf("first offset %d", e.l.FirstOffset())
	}
}

// A process can be killed when its checkpoint has a name that is not durable yet. The next one deletes what that checkpoint covers.
func TestReapAfterAKilledCheckpoint(t *testing.T) {
	e := newEnv(t, Options{SegmentBytes: 3000})
	e.append(rand.New(rand.NewPCG(8, 8)), 1, 40, 2, 300)
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	killed := vfs.NewFaulty(e.fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir {
			return errors.New("killed")
		}
		return nil
	})
	if err := WriteCheckpoint(killed, testDir, testGroup, 40, nil); !errors.Is(err, vfs.ErrUnflushed) {
		t.Fatal(err)
	}
	e.open(40)
	e.l.Trim(0, 40)
	if r := e.l.Reap(); r == nil || r.Do() != nil {
		t.Fatal("nothing is deleted")
	}
	for seed := range uint64(16) {
		if _, _, err := List(e.fs.CrashClone(seed), testDir).LoadCheckpoint(testGroup); err != nil {
			t.Fatal(err)
		}
	}
}

// A process is killed at any step of deleting old generations. The next one deletes the rest, and the power goes at any step of that: what
// the first has deleted must not come back with a gap behind it.
func TestReapAfterAKilledReap(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 8))
	e := newEnv(t, Options{SegmentBytes: 1000})
	for gen := range uint64(2) {
		e.append(rng, 1, 3, 2, 300)
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, gen+1))})
	}
	last := e.l.LastIndex()
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	e.o.Handles = nil
	reap := func(fs *vfs.Mem, step func()) {
		l, _, err := List(vfs.NewFaulty(fs, func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncDir {
				step()
			}
			return nil
		}), testDir).Open(e.o, last)
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Reap(); r != nil && r.Do() != nil {
			t.Fatal("nothing is deleted")
		}
	}
	crashes := 0
	reap(e.fs, func() {
		killed := e.fs.KillClone()
		reap(killed, func() {
			for seed := range uint64(8) {
				crashes++
				if l, _, err := List(killed.CrashClone(seed), testDir).Open(e.o, last); err != nil || l.LastIndex() != last {
					t.Fatalf("crash %d: %v", crashes, err)
				}
			}
		})
	})
	if crashes < 100 {
		t.Errorf("only %d crashes", crashes)
	}
}

// The power goes while the newest segment is removed, and its index may stay without it. The next segment gets the same name and header:
// that index must not vouch for what the new one has never had.
func TestIndexOfARemovedSegment(t *testing.T) {
	testrace.SkipSequential(t)
	for _, by := range []string{"a cut", "the start"} {
		t.Run(by, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(8, 8))
			e := newEnv(t, Options{SegmentBytes: 1 << 20})
			e.append(rng, 1, 1, 1, 100)
			e.put(record.Entry{Index: 2, Term: 1, Data: record.AppendControl(nil, record.KindSeal, nil)})
			for e.l.active().saved == 0 {
				e.append(rng, 1, 1, 10, 2000)
				if err := e.l.Sync(); err != nil {
					t.Fatal(err)
				}
			}
			newest := e.l.active().path
			if err := errors.Join(e.l.Close(), truncateDurably(e.fs, newest+indexSuffix, 1<<20), e.fs.SyncDir(filepath.Dir(newest))); err != nil {
				t.Fatal(err)
			}
			if by == "the start" {
				if err := truncateDurably(e.fs, newest+logSuffix, 10); err != nil {
					t.Fatal(err)
				}
			}
			e.o.Handles = nil
			alone := 0
			l, _, err := List(vfs.NewFaulty(e.fs, func(op vfs.Op) error {
				for seed := uint64(0); op.Kind == vfs.OpSyncDir && seed < 64; seed++ {
					after := &env{t: t, fs: e.fs.CrashClone(seed), o: e.o}
					_, noIndex := after.fs.Stat(newest + indexSuffix)
					if _, noLog := after.fs.Stat(newest + logSuffix); noIndex == nil && noLog != nil {
						alone++
						after.open(0)
						after.reopen(0)
					}
				}
				return nil
			}), testDir).Open(e.o, 0)
			if err != nil {
				t.Fatal(err)
			}
			if by == "a cut" {
				putIn(t, l, record.Entry{Index: 2, Term: 2})
			}
			if alone == 0 {
				t.Error("no crash left the index alone")
			}
		})
	}
}

// A seal ends a segment that is not full, on a replica that recovers as on one that goes on.
func TestSeal(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 9))
	e := newEnv(t, Options{SegmentBytes: 1 << 20})
	seal := func(index, term uint64) {
		e.put(record.Entry{Index: index, Term: term, Data: record.AppendControl(nil, record.KindSeal, nil)})
	}
	bounds := func() (firsts []uint64) {
		for _, s := range e.l.Segments() {
			firsts = append(firsts, s.FirstIndex)
		}
		return firsts
	}
	e.append(rng, 1, 5, 2, 300)
	seal(6, 1)
	if got := bounds(); !slices.Equal(got, []uint64{1, 7}) {
		t.Fatalf("segments begin with %v", got)
	}
	// The crash came before the file of the next segment was made.
	if err := e.l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := e.fs.Remove(e.l.Segments()[1].File); err != nil {
		t.Fatal(err)
	}
	e.open(0)
	if got := bounds(); !slices.Equal(got, []uint64{1, 7}) {
		t.Errorf("segments begin with %v after a restart", got)
	}
	// A seal that was not committed is cut, and the segment goes on.
	e.put(record.Entry{Index: 6, Term: 2, Data: recordtest.RandomBatch(rng, 10, 9000, 2, 300)})
	if got := bounds(); !slices.Equal(got, []uint64{1}) {
		t.Errorf("segments begin with %v after the cut", got)
	}
	e.append(rng, 2, 3, 2, 300)
	seal(10, 2)
	seal(11, 2)
	e.append(rng, 2, 1, 2, 300)
	for range 2 {
		if got := bounds(); !slices.Equal(got, []uint64{1, 11, 12}) {
			t.Errorf("segments begin with %v", got)
		}
		e.l.Applied(12)
		if x := e.l.Extent(); x.Segments != 2 {
			t.Errorf("%d segments with data", x.Segments)
		}
		e.reopen(0)
	}
}

// TestReapDuringFlush deletes segments of an earlier run while a flush is about to open them.
func TestReapDuringFlush(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 7))
	e := newEnv(t, Options{SegmentBytes: 3000})
	e.append(rng, 1, 40, 2, 300)
	e.reopen(0) // nothing tells that its files were flushed
	e.l.Applied(e.l.LastIndex())
	e.l.Checkpointed(e.l.LastIndex())
	flush := logSync{l: e.l}
	jobs, err := flush.begin(nil)
	if err != nil {
		t.Fatal(err)
	}
	e.l.Trim(0, 40)
	r := e.l.Reap()
	if r == nil || !slices.ContainsFunc(jobs, func(j syncJob) bool { return slices.Contains(r.segs, j.s) }) {
		t.Fatal("nothing is deleted that is being flushed")
	}
	if err := r.Do(); err != nil {
		t.Fatal(err)
	}
	for i := range jobs {
		jobs[i].run()
	}
	if err := flush.end(jobs, nil); err != nil {
		t.Errorf("the flush of what was deleted: %v", err)
	}
	if err := e.l.Sync(); err != nil {
		t.Error(err)
	}
}

func TestTrimAndPin(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 6))
	e := newEnv(t, Options{SegmentBytes: 3000})
	all := e.append(rng, 1, 40, 2, 300)
	last := e.l.LastIndex()
	e.l.Applied(last)
	e.l.Trim(0, 40)
	if e.l.Reap() != nil {
		t.Fatal("deleted without a checkpoint")
	}
	e.l.Checkpointed(last)
	unpin := e.l.Pin()
	if e.l.Reap() != nil {
		t.Fatal("deleted although pinned")
	}
	unpin()
	r := e.l.Reap()
	if r == nil {
		t.Fatal("nothing deleted")
	}
	// A reader that comes in between must not fail.
	checkReads(t, e.l, all[e.l.FirstIndex()-1:], rng)
	if err := r.Do(); err != nil {
		t.Fatal(err)
	}
	first := e.l.FirstOffset()
	if first == 0 || first > 40 {
		t.Errorf("first offset %d", first)
	}
	if _, err := e.l.Entries(1, 2, 1); !errors.Is(err, ErrTrimmed) {
		t.Error(err)
	}
	checkReads(t, e.l, all[e.l.FirstIndex()-1:], rng)
	var buf consumer
	if err := buf.read(e.l, 0, 1, 1<<20, 80); err != nil || buf.First != first {
		t.Errorf("read below the first offset: %d, %v", buf.First, err)
	}
	buf.Release()
	// Trim never takes the active segment.
	e.l.Trim(0, 1<<40)
	if r := e.l.Reap(); r != nil {
		if err := r.Do(); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(e.l.Segments()); n != 1 {
		t.Errorf("%d segments left", n)
	}
	e.reopen(last)
	if got := e.l.LastIndex(); got != last {
		t.Errorf("last index %d", got)
	}
	if e.l.NextOffset() != 80 {
		t.Errorf("next offset %d", e.l.NextOffset())
	}
	e.append(rng, 1, 3, 2, 300)
}

func TestCheckpoints(t *testing.T) {
	fs := vfs.NewMem(1)
	if _, _, err := List(fs, testDir).LoadCheckpoint(5); !errors.Is(err, ErrNoCheckpoint) {
		t.Fatal(err)
	}
	for _, i := range []uint64{7, 80, 900} {
		if err := WriteCheckpoint(fs, testDir, 5, i, fmt.Append(nil, "body", i)); err != nil {
			t.Fatal(err)
		}
	}
	list, _ := fs.List(testDir)
	if len(list) != 2 {
		t.Errorf("files: %v", list)
	}
	load := func(fs vfs.FS, group, want uint64) {
		t.Helper()
		i, body, err := List(fs, testDir).LoadCheckpoint(group)
		if want == 0 {
			if !errors.Is(err, ErrNoCheckpoint) {
				t.Errorf("group %d: %v", group, err)
			}
			return
		}
		if err != nil || i != want || string(body) != fmt.Sprint("body", want) {
			t.Errorf("got %d %q %v, want %d", i, body, err, want)
		}
	}
	load(fs, 5, 900)
	load(fs, 6, 0)
	name := filepath.Join(testDir, CheckpointName(900))
	for off := range int64(64 + 7) {
		m := fs.KillClone()
		m.Corrupt(name, off, 1)
		load(m, 5, 80)
	}
	// A crash at any step leaves the old or the new one.
	for seed := range uint64(300) {
		m := fs.KillClone()
		n, at := 0, int(seed%12)
		var crashed *vfs.Mem
		faulty := vfs.NewFaulty(m, func(op vfs.Op) error {
			if op.Kind.Changes() {
				if n == at {
					crashed = m.CrashClone(seed)
				}
				n++
			}
			return nil
		})
		if err := WriteCheckpoint(faulty, testDir, 5, 1000, []byte("body1000")); err != nil {
			t.Fatal(err)
		}
		if crashed == nil {
			crashed = m.CrashClone(seed)
			load(crashed, 5, 1000)
			continue
		}
		if i, _, err := List(crashed, testDir).LoadCheckpoint(5); err != nil || i != 900 && i != 1000 {
			t.Fatalf("after a crash at step %d: %d, %v", at, i, err)
		}
	}
}
