package reader

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// A read takes a batch from its buffer, and then skips a control record that ends beyond that buffer. What follows must not be read
// over the batch.
func TestReadAcrossLargeControlRecord(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	first, second := recordtest.RandomBatch(rng, 0, 10, 1, 100), recordtest.RandomBatch(rng, 1, 20, 1, 100)
	var l sliceLog
	for _, data := range [][]byte{first, record.AppendControl(nil, record.KindCommands, make([]byte, 64<<10)), second} {
		l.append(1, data)
	}
	var c consumer
	defer c.Release()
	err := c.read(&l, 0, 2, 4096, 2)
	got, invalid := parseRead(&c)
	want := append(recordtest.Messages(first), recordtest.Messages(second)...)
	if err = errors.Join(err, invalid, recordtest.SameMessages(got, want)); err != nil {
		t.Error(err)
	}
}

func TestSequentialReadsCopyLittleMoreThanTheyReturn(t *testing.T) {
	for name, test := range map[string]struct {
		messages, size int // of a batch
		count          uint32
		maxBytes       int
	}{
		"limited by count": {messages: 7, size: 10_000, count: 14, maxBytes: 1 << 30},
		"limited by size":  {messages: 1, size: 150_000, count: math.MaxUint32, maxBytes: 250_000},
	} {
		t.Run(name, func(t *testing.T) {
			var l sliceLog
			payloads, end := slices.Repeat([][]byte{make([]byte, test.size)}, test.messages), uint64(10*test.messages)
			for base := uint64(0); base < end; base += uint64(test.messages) {
				l.append(1, recordtest.Batch(base, 1000, payloads...))
			}
			var c consumer
			returned := 0
			for from := uint64(0); from < end; c.Release() {
				if err := c.read(&l, from, test.count, test.maxBytes, end); err != nil || c.Count == 0 {
					t.Fatalf("offset %d: %d messages, %v", from, c.Count, err)
				}
				from, returned = c.Next, returned+c.Bytes
			}
			if read := l.source(0).read; read < returned || read > returned*5/4 {
				t.Errorf("read %d bytes to return %d", read, returned)
			}
		})
	}
}

// smallBatches has 100 batches of one message and 3 KB in one segment, and so several index entries.
func smallBatches() *sliceLog {
	l := new(sliceLog)
	for i := range uint64(100) {
		l.append(1, recordtest.Batch(i, 1000+i, make([]byte, 3000)))
	}
	return l
}

func TestWrongIndexIsRebuilt(t *testing.T) {
	l := smallBatches()
	source := l.source(0)
	source.index[1].Pos += 8
	from := uint64(source.index[1].Offset) + 1
	var c consumer
	defer c.Release()
	if err := c.read(l, from, 1, 1<<20, 100); err != nil || c.First != from || source.rebuilds != 1 {
		t.Errorf("got offset %d for %d after %d rebuilds: %v", c.First, from, source.rebuilds, err)
	}
}

func TestWrongIndexIsNotCorruption(t *testing.T) {
	size := uint32(len(smallBatches().source(0).data))
	for name, pos := range map[string]uint32{"inside a record": size - 8, "at the end": size, "beyond the end": size + 8} {
		t.Run(name, func(t *testing.T) {
			l := smallBatches()
			index := l.source(0).index
			last := &index[len(index)-1]
			last.Pos = pos
			want := uint64(last.Offset) + 1
			if offset, _, err := l.offsetAtTime(1000 + want); err != nil || offset != want {
				t.Errorf("search by time: offset %d, want %d: %v", offset, want, err)
			}
			var c consumer
			defer c.Release()
			if err := c.read(l, want, 1, 1<<20, 100); err != nil || c.First != want {
				t.Errorf("read: offset %d, want %d: %v", c.First, want, err)
			}
		})
	}
}

func TestCursorSavesTheScanFromTheIndexEntry(t *testing.T) {
	l := smallBatches()
	source := l.source(0)
	source.index = nil
	var c consumer
	defer c.Release()
	err := c.read(l, 90, 1, 1<<20, 100)
	source.read = 0
	if err = errors.Join(err, c.read(l, 91, 1, 1<<20, 100)); err != nil || c.First != 91 || source.read > 16<<10 {
		t.Errorf("read %d bytes for offset %d: %v", source.read, c.First, err)
	}
}

// The messages before a corrupt record are served, the read that begins at it fails, and those after it are reachable.
func TestCorruptRecordBlocksOnlyItself(t *testing.T) {
	for name, at := range map[string]int{"header": 8, "body": 1000} {
		l := smallBatches()
		l.source(0).data[record.SegmentHeaderSize+5*len(l.tail[0].Data)+at] ^= 1
		var c consumer
		if err := c.read(l, 0, 100, 1<<20, 100); err != nil || c.Count != 5 || c.Next != 5 {
			t.Errorf("%s, before: %d messages, next offset %d: %v", name, c.Count, c.Next, err)
		}
		if err := c.read(l, 5, 100, 1<<20, 100); !errors.As(err, new(*record.CorruptionError)) {
			t.Errorf("%s: %v", name, err)
		}
		if err := c.read(l, 6, 100, 1<<20, 100); err != nil || c.First != 6 || c.Count != 94 {
			t.Errorf("%s, after: %d messages from offset %d: %v", name, c.Count, c.First, err)
		}
		c.Release()
	}
}

func TestSearchByTimePassesADeletedCorruptEnd(t *testing.T) {
	l := smallBatches()
	l.source(0).data[record.SegmentHeaderSize+99*len(l.tail[0].Data)+8] ^= 1
	for deleted, fails := range map[uint64]bool{99: true, 100: false} {
		v := l.view()
		v.DeletedBefore = deleted
		offset, _, err := New(nil, nil).OffsetAtTime(t.Context(), v, 1099, math.MaxUint64)
		if (err != nil) != fails || !fails && offset != 100 {
			t.Errorf("deleted before %d: offset %d: %v", deleted, offset, err)
		}
	}
}

func TestViewWithoutTheNeededTailIsNotAnEnd(t *testing.T) {
	l := smallBatches()
	l.cached, l.tail = true, nil
	var c consumer
	if err := c.read(l, 3, 1, 1<<20, 100); !errors.Is(err, errNotInView) {
		t.Errorf("read: %v", err)
	}
	if _, _, err := l.offsetAtTime(1003); !errors.Is(err, errNotInView) {
		t.Errorf("search by time: %v", err)
	}
}
