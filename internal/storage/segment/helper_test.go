package segment

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	testDir   = "node/p"
	testGroup = 7<<20 | 3
)

// Positions of fields that tests corrupt or overwrite, from docs/internals/storage-format.md.
const (
	offBaseOffset    = 8
	offBaseTimestamp = 16
	offBatchLength   = 32
	offChecksum      = 40
	offStampKind     = 52
	offIndex         = 96
	offChainBefore   = 104
	offChainAfter    = 248

	offControlIndex = 24
	frameHeaderSize = 48
)

type env struct {
	t  testing.TB
	fs *vfs.Mem
	l  *Log
	o  Options
}

func newEnv(t testing.TB, o Options) *env {
	t.Helper()
	o.Group = testGroup
	e := &env{t: t, fs: vfs.NewMem(1), o: o}
	e.open(0)
	return e
}

func (e *env) open(verified uint64) Recovery {
	e.t.Helper()
	if e.o.Handles == nil {
		e.o.Handles = NewHandles(8, 1<<20)
	}
	l, rec, err := List(e.fs, testDir).Open(e.o, verified)
	if err != nil {
		e.t.Fatalf("open: %v", err)
	}
	e.l = l
	return rec
}

func (e *env) reopen(verified uint64) Recovery {
	e.t.Helper()
	if err := e.l.Close(); err != nil {
		e.t.Fatalf("close: %v", err)
	}
	return e.open(verified)
}

// put places and writes entries.
func (e *env) put(entries ...record.Entry) {
	e.t.Helper()
	putIn(e.t, e.l, entries...)
}

// putIn places and writes entries in a log without an env.
func putIn(t testing.TB, l *Log, entries ...record.Entry) {
	t.Helper()
	w, err := l.Append(entries)
	if err != nil {
		t.Fatalf("place: %v", err)
	}
	if err := w.Do(); err != nil {
		t.Fatalf("do: %v", err)
	}
	w.Release()
}

// append adds n batches of count messages at the end, in one write.
func (e *env) append(rng *rand.Rand, term uint64, n, count, size int) []record.Entry {
	e.t.Helper()
	es := nextBatches(e.l, rng, term, n, count, size)
	e.put(es...)
	return es
}

func nextBatches(l *Log, rng *rand.Rand, term uint64, n, count, size int) []record.Entry {
	var es []record.Entry
	index, offset, ts := l.LastIndex(), l.NextOffset(), l.LastTimestamp()
	for range n {
		index, ts = index+1, ts+10
		b := recordtest.RandomBatch(rng, offset, ts, count, size)
		es = append(es, record.Entry{Index: index, Term: term, Data: b})
		offset += uint64(count)
	}
	return es
}

func sameEntries(got, want []record.Entry) error {
	if len(got) != len(want) {
		return fmt.Errorf("%d entries, want %d", len(got), len(want))
	}
	for i := range got {
		if got[i].Index != want[i].Index || got[i].Term != want[i].Term || !bytes.Equal(got[i].Data, want[i].Data) {
			return fmt.Errorf("entry %d (index %d, term %d, %d bytes) differs from index %d, term %d, %d bytes",
				i, got[i].Index, got[i].Term, len(got[i].Data), want[i].Index, want[i].Term, len(want[i].Data))
		}
	}
	return nil
}

// allEntries reads the log in small steps.
func allEntries(l *Log, maxBytes int) ([]record.Entry, error) {
	return entriesFrom(l, l.FirstIndex(), maxBytes)
}

func entriesFrom(l *Log, lo uint64, maxBytes int) ([]record.Entry, error) {
	var out []record.Entry
	for lo <= l.LastIndex() {
		es, err := l.Entries(lo, l.LastIndex()+1, maxBytes)
		if err != nil {
			return out, err
		}
		out = append(out, es...)
		lo += uint64(len(es))
	}
	return out, nil
}

// consumer reads a log as a partition does, with one Reader. Keys and Cache take effect with its first read.
type consumer struct {
	reader.Query
	reader.Result

	Keys  *record.Keys // nil = recordtest.AllKeys
	Cache *reader.Cache

	reader *reader.Reader
	view   reader.View
}

func (c *consumer) read(l *Log, from uint64, count uint32, maxBytes int, end uint64) error {
	if c.reader == nil {
		c.reader = reader.New(cmp.Or(c.Keys, recordtest.AllKeys()), c.Cache)
	}
	c.From, c.MaxCount, c.MaxBytes = from, count, maxBytes
	for {
		if err := l.View(&c.view, from, count, maxBytes); err != nil {
			return err
		}
		c.view.End = min(c.view.End, end)
		err := c.reader.Read(context.Background(), &c.view, c.Query, &c.Result)
		if c.view.Release(); !errors.Is(err, reader.ErrGone) {
			return err
		}
	}
}

func offsetAtTime(l *Log, at uint64) (uint64, bool, error) {
	for {
		var v reader.View
		if err := l.ViewAtTime(&v, at); err != nil {
			return 0, false, err
		}
		offset, found, err := reader.New(nil, nil).OffsetAtTime(context.Background(), &v, at, math.MaxUint64)
		if v.Release(); !errors.Is(err, reader.ErrGone) {
			return offset, found, err
		}
	}
}

// parseRead decodes a result as a client does, with all checks.
func parseRead(b *consumer) ([]recordtest.Message, error) {
	all := bytes.Join(b.Records(), nil)
	if len(all) != b.Bytes {
		return nil, fmt.Errorf("%d bytes, says %d", len(all), b.Bytes)
	}
	out, err := recordtest.Decode(all)
	if err != nil {
		return nil, err
	}
	if len(out) != int(b.Count) {
		return nil, fmt.Errorf("%d messages, says %d", len(out), b.Count)
	}
	if len(out) > 0 && (out[0].Offset != b.First || out[len(out)-1].Offset != b.Last) {
		return nil, fmt.Errorf("offsets %d..%d, says %d..%d", out[0].Offset, out[len(out)-1].Offset, b.First, b.Last)
	}
	return out, nil
}

// every is the step between the cases of a test that runs on one goroutine: all
// of them in a full run, every n-th with -short, and few under the race
// detector, which has nothing to find in them and makes each much slower.
func every(n int) int {
	switch {
	case raceEnabled:
		return 8 * n
	case testing.Short():
		return n
	}
	return 1
}
