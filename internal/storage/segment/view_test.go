package segment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sort"
	"testing"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// memorySource is a copy of a segment that has no index, and lets other goroutines run before each read.
type memorySource struct{ data []byte }

func (s *memorySource) Name() string                                      { return "copy" }
func (s *memorySource) Open(context.Context) (reader.File, error)         { return s, nil }
func (s *memorySource) Index(context.Context, bool) (record.Index, error) { return nil, nil }
func (s *memorySource) Close() error                                      { return nil }
func (s *memorySource) Prefetch(_, _ int64)                               {}

func (s *memorySource) ReadAt(p []byte, off int64) (int, error) {
	runtime.Gosched()
	return bytes.NewReader(s.data).ReadAt(p, off)
}

// replaceSources gives a view other sources, without changing the array that it shares with the log.
func replaceSources(v *reader.View, replace func(reader.Source) reader.Source) {
	v.Segments = slices.Clone(v.Segments)
	for i := range v.Segments {
		v.Segments[i].Source = replace(v.Segments[i].Source)
	}
	v.Active.Source = replace(v.Active.Source)
}

// randomLog writes batches of all kinds between control entries, and may compact the first of them. It returns the surviving messages.
func randomLog(t *testing.T, rng *rand.Rand) (e *env, image []reader.KeptRecord, messages []recordtest.Message) {
	e = newEnv(t, Options{SegmentBytes: 1 << (10 + rng.IntN(10))})
	keys := []*record.Keys{nil, recordtest.Keys(t, 'a')}
	put := func(data []byte) {
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1 + e.l.LastIndex()/4, Data: data})
	}
	var plain [][]byte
	for i := range 1 + rng.Uint64N(16) {
		kind, count, size := rng.IntN(16), 1+rng.IntN(8), 600
		if kind == 0 {
			count, size = 200, 3000 // sliced by its outline
		}
		payloads := make([][]byte, count)
		for j := range payloads {
			payloads[j] = bytes.Repeat(recordtest.Payload(rng, 4), 25+rng.IntN(size/4))
		}
		batch := recordtest.Batch(e.l.NextOffset(), 1000+10*i, payloads...)
		plain, messages = append(plain, bytes.Clone(batch)), append(messages, recordtest.Messages(batch)...)
		switch kind % 4 {
		case 1:
			batch = recordtest.Compress(t, batch)
		case 2:
			batch = recordtest.Pack(batch)
		}
		keys[rng.IntN(2)].Encrypt(batch)
		put(batch)
		for range rng.IntN(3) {
			put(record.AppendControl(nil, record.KindCommands, make([]byte, rng.IntN(2000))))
		}
	}
	survives := func(offset uint64) bool { return offset%5 < 3 }
	var base uint64
	for _, batch := range plain[:rng.IntN(1+min(len(plain), 3))] {
		next := base + uint64(record.MessageCount(batch))
		kept := recordtest.Kept(base, next, survives, batch)
		k := record.KeptOf(kept)
		keys[rng.IntN(2)].Encrypt(kept)
		put(record.AppendControl(nil, record.KindKept, kept))
		image, base = append(image, reader.KeptRecord{Index: e.l.LastIndex(), Next: next, Time: k.Time, Messages: k.Messages}), next
	}
	e.l.Applied(e.l.LastIndex())
	if len(image) > 0 {
		e.l.SetImage(e.l.LastIndex(), Image{Boundary: base, FirstIndex: image[0].Index})
	}
	return e, image, slices.DeleteFunc(messages, func(m recordtest.Message) bool { return m.Offset < base && !survives(m.Offset) })
}

// fingerprint is everything that a caller can observe of a result.
func fingerprint(r *reader.Result) []byte {
	b := append(fmt.Appendln(nil, r.First, r.Last, r.Next, r.Count, r.Bytes, r.Saved), slices.Concat(r.Records()...)...)
	for _, s := range r.Stored() {
		// Without term, index and chain values, which the tail cache lacks.
		b = fmt.Appendln(slices.Concat(b, s.Data[:88], s.Data[112:offChainAfter], s.Data[record.HeaderSize:]), s.Term, s.AppendTime)
	}
	return b
}

func TestResultDoesNotDependOnWhereTheBytesAre(t *testing.T) {
	if raceEnabled {
		t.Skip("one goroutine")
	}
	rapid.Check(t, func(rt *rapid.T) {
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		e, image, messages := randomLog(t, rng)
		defer e.l.Close()
		queries, want := make([]reader.Query, 40), make([][]byte, 40)
		for i := range queries {
			queries[i] = reader.Query{
				From: rng.Uint64N(e.l.NextOffset() + 1), MaxCount: 1 + rng.Uint32N(1<<rng.IntN(10)), MaxBytes: 1 + rng.IntN(1<<(8+rng.IntN(12))),
				Form: reader.Form(i % 4), Aligned: rng.IntN(2) == 0,
			}
		}
		copies := map[reader.Source]reader.Source{}
		for _, s := range e.l.segs {
			copies[s.source] = &memorySource{fileOf(t, e.fs, s.source.Name())}
		}
		var v reader.View
		var out reader.Result
		defer v.Release()
		defer out.Release()
		for _, holder := range []string{"the tail cache", "files and the tail cache", "files", "byte slices"} {
			switch holder {
			case "files and the tail cache":
				e.l.evict(rng.Uint64N(e.l.LastIndex()), math.MaxInt64)
			case "files":
				e.l.Evict()
			}
			r := reader.New(recordtest.AllKeys(), reader.NewCache(1<<20, recordtest.Unpack))
			for i, q := range queries {
				if err := e.l.View(&v, max(q.From, e.l.images.current().Boundary), q.MaxCount, q.MaxBytes); err != nil {
					rt.Fatal(err)
				}
				if v.Image.Records, v.Image.Partition = image, 3; holder == "byte slices" {
					replaceSources(&v, func(s reader.Source) reader.Source { return copies[s] })
				}
				if err := r.Read(t.Context(), &v, q, &out); err != nil {
					rt.Fatalf("%+v from %s: %v", q, holder, err)
				}
				if want[i] != nil {
					if !bytes.Equal(fingerprint(&out), want[i]) {
						rt.Fatalf("%+v: %s and the tail cache return different results", q, holder)
					}
					continue
				}
				if want[i] = fingerprint(&out); q.Form == reader.AsMessages {
					rest := messages[sort.Search(len(messages), func(i int) bool { return messages[i].Offset >= q.From }):]
					got, err := recordtest.Decode(slices.Concat(out.Records()...))
					if err = errors.Join(err, recordtest.SameMessages(got, rest[:min(len(rest), max(len(got), 1))])); err != nil {
						rt.Fatalf("%+v: %v", q, err)
					}
				}
			}
		}
	})
}

// blockingSource opens its segment, and then blocks each read until the context is done.
type blockingSource struct {
	reader.Source

	blocked chan struct{}
}

type blockingFile struct {
	reader.File

	wait func() error
}

func (s *blockingSource) Open(ctx context.Context) (reader.File, error) {
	f, err := s.Source.Open(ctx)
	return blockingFile{f, func() error { close(s.blocked); <-ctx.Done(); return ctx.Err() }}, err
}

func (f blockingFile) ReadAt([]byte, int64) (int, error) { return 0, f.wait() }

// trimTo deletes the segments below an offset.
func (e *env) trimTo(offset uint64) {
	e.l.Trim(0, offset)
	e.reap()
}

func (e *env) reap() {
	e.t.Helper()
	e.l.Applied(e.l.LastIndex())
	e.l.Checkpointed(e.l.LastIndex())
	if r := e.l.Reap(); r == nil || r.Do() != nil {
		e.t.Fatal("no segment was deleted")
	}
}

func TestSlowSourceDelaysOnlyItsOwnRead(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	e := newEnv(t, Options{SegmentBytes: 3000})
	e.append(rng, 1, 20, 2, 300)
	e.l.Applied(20)
	e.l.Evict()
	var v reader.View
	if err := e.l.View(&v, 0, 10, 1<<20); err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	blocked, done := make(chan struct{}), make(chan error, 1)
	replaceSources(&v, func(s reader.Source) reader.Source { return &blockingSource{s, blocked} })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	other := consumer{reader: reader.New(nil, nil)}
	defer other.Release()
	go func(r *reader.Reader) {
		var out reader.Result
		defer out.Release()
		done <- r.Read(ctx, &v, reader.Query{MaxCount: 10, MaxBytes: 1 << 20}, &out)
	}(other.reader)
	<-blocked

	e.append(rng, 1, 10, 2, 300)
	if err := other.read(e.l, 0, 100, 1<<20, 60); err != nil || other.Count != 60 {
		t.Errorf("another read of the same segment: %d messages, %v", other.Count, err)
	}
	e.trimTo(30)
	select {
	case err := <-done:
		t.Fatalf("the read did not block: %v", err)
	default:
	}
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("the cancelled read: %v", err)
	}
}

func TestViewSurvivesChangesOfTheLog(t *testing.T) {
	const batches, end = 20, 40
	control := func(e *env, kind record.Kind, body []byte) {
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, kind, body)})
	}
	// The batches of different terms have the same lengths, so a stale view would find valid records in their place.
	write := func(e *env, term, from, to uint64) (messages []recordtest.Message) {
		for i := from; i < to; i++ {
			text := bytes.Repeat([]byte{byte(term)}, 200)
			batch := recordtest.Batch(2*i, 1000+i, text, text)
			e.put(record.Entry{Index: i + 1, Term: term, Data: batch})
			messages = append(messages, recordtest.Messages(batch)...)
		}
		return messages
	}
	for name, change := range map[string]func(e *env){
		"append": func(e *env) { write(e, 1, batches, 2*batches); e.l.Applied(2 * batches); e.l.Evict() },
		"trim":   func(e *env) { e.trimTo(end / 2) },
		"purge": func(e *env) {
			control(e, record.KindPurge, le.AppendUint64(nil, 1))
			e.append(rand.New(rand.NewPCG(1, 1)), 1, batches, 2, 200)
			e.reap()
		},
		"truncation": func(e *env) { write(e, 2, batches/2, batches); e.l.Applied(batches); e.l.Evict() },
		"compaction": func(e *env) {
			control(e, record.KindKept, recordtest.Kept(0, end/2, nil))
			e.l.SetImage(e.l.LastIndex(), Image{Boundary: end / 2, FirstIndex: e.l.LastIndex()})
			e.reap()
		},
	} {
		for _, cached := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s,cached=%v", name, cached), func(t *testing.T) {
				e := newEnv(t, Options{SegmentBytes: 3000})
				want := write(e, 1, 0, batches)
				if !cached {
					e.reopen(0) // the entries are in files and not committed
				}
				var v reader.View
				if err := e.l.View(&v, 0, end, 1<<20); err != nil {
					t.Fatal(err)
				}
				defer v.Release()
				change(e)
				r, gone := reader.New(nil, nil), 0
				var out reader.Result
				defer out.Release()
				for from := range uint64(end) {
					err := r.Read(t.Context(), &v, reader.Query{From: from, MaxCount: end, MaxBytes: 1 << 20}, &out)
					if errors.Is(err, reader.ErrGone) {
						gone++
						continue
					}
					got, invalid := recordtest.Decode(slices.Concat(out.Records()...))
					if err = errors.Join(err, invalid, recordtest.SameMessages(got, want[from:][:max(len(got), 1)])); err != nil {
						t.Fatalf("offset %d: %v", from, err)
					}
				}
				if (gone > 0) != (!cached && name != "append") {
					t.Errorf("%d reads ended with ErrGone", gone)
				}
			})
		}
	}
}

// The segment is truncated and rewritten between the opening of its file and the read.
func TestOpenFileOfATruncatedSegmentIsGone(t *testing.T) {
	e := newEnv(t, Options{})
	e.append(rand.New(rand.NewPCG(1, 1)), 1, 2, 1, 100)
	f, err := e.l.active().source.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	e.put(record.Entry{Index: 2, Term: 2})
	if n, err := f.ReadAt(make([]byte, 100), 0); n != 0 || !errors.Is(err, reader.ErrGone) {
		t.Errorf("read %d bytes: %v", n, err)
	}
}

// A later pass has replaced the view's image, and the file with its kept record is deleted.
func TestViewOfAReplacedImageIsGone(t *testing.T) {
	e := newEnv(t, Options{SegmentBytes: 3000})
	rng := rand.New(rand.NewPCG(1, 1))
	pass := func() []reader.KeptRecord {
		batch := e.append(rng, 1, 10, 2, 300)[0].Data
		next := e.l.NextOffset()
		kept := recordtest.Kept(0, next, func(uint64) bool { return true }, batch)
		e.put(record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: record.AppendControl(nil, record.KindKept, kept)})
		e.l.SetImage(e.l.LastIndex(), Image{Boundary: next, FirstIndex: e.l.LastIndex()})
		e.reap()
		return []reader.KeptRecord{{Index: e.l.LastIndex(), Next: next, Messages: 2}}
	}
	records := pass()
	var v reader.View
	if err := e.l.View(&v, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	v.Image.Records = records
	var out reader.Result
	defer out.Release()
	r, q := reader.New(nil, nil), reader.Query{MaxCount: 100, MaxBytes: 1 << 20}
	if err := r.Read(t.Context(), &v, q, &out); err != nil || out.Count != 2 {
		t.Fatalf("%d messages: %v", out.Count, err)
	}
	pass()
	for _, q.Form = range []reader.Form{reader.AsMessages, reader.AsExport} {
		if err := r.Read(t.Context(), &v, q, &out); !errors.Is(err, reader.ErrGone) {
			t.Errorf("form %d: %d messages: %v", q.Form, out.Count, err)
		}
	}
}

// afterOpenFS calls a function once, when the next file has been opened.
type afterOpenFS struct {
	vfs.FS

	then func()
}

func (fs *afterOpenFS) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := fs.FS.OpenFile(name, flag)
	if then := fs.then; then != nil {
		fs.then = nil
		then()
	}
	return f, err
}

// A deleted file keeps its disk space for as long as it is open.
func TestFileThatIsOpenedDuringItsDeletionIsClosed(t *testing.T) {
	for name, change := range map[string]func(e *env){
		"trim":  func(e *env) { e.trimTo(20) },
		"close": func(e *env) { _ = e.l.Close() },
	} {
		e := newEnv(t, Options{SegmentBytes: 3000})
		e.append(rand.New(rand.NewPCG(1, 1)), 1, 20, 2, 300)
		if err := e.l.Sync(); err != nil {
			t.Fatal(err)
		}
		first := e.l.segs[0]
		e.o.Handles.drop(first)
		e.l.fs = &afterOpenFS{e.l.fs, func() { change(e) }}
		if f, err := first.source.Open(t.Context()); err != nil || f.Close() != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if e.o.Handles.lookup(first) != nil {
			t.Errorf("%s: the file is still open", name)
		}
	}
}

func TestViewTakesOnlyTheCachedEntriesThatAReadNeeds(t *testing.T) {
	e := newEnv(t, Options{})
	rng := rand.New(rand.NewPCG(1, 2))
	e.append(rng, 1, 20, 2, 10)
	var v reader.View
	defer v.Release()
	for count, want := range map[uint32]int{1: 1, 2: 2, 3: 2, 4: 3, 100: 19} {
		if err := e.l.View(&v, 3, count, 1<<20); err != nil || len(v.Tail) != want {
			t.Errorf("%d messages from offset 3: %d entries, want %d (%v)", count, len(v.Tail), want, err)
		}
	}
	e.append(rng, 1, 40, 2, 10_000)
	e.l.Applied(55)
	e.l.Evict()
	if err := e.l.View(&v, 3, math.MaxUint32, 10_000); err != nil || len(v.Tail) != 0 {
		t.Errorf("a consumer that is far behind holds %d entries (%v)", len(v.Tail), err)
	}
}
