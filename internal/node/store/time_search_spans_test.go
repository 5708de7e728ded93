package store

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/timeindex"
	"github.com/whippetmq/whippet/wire"
)

// timedLog is a log of timestamps by offset, of which a read returns three. -1 is a record that has been deleted.
type timedLog struct {
	stamps []int64
	start  uint64
	reads  int
	failAt int // the number of the read that fails
}

var errTimedRead = errors.New("read failed")

func (l *timedLog) read(from uint64, visit func(ListedOffset)) (uint64, error) {
	if l.reads++; l.reads == l.failAt {
		return 0, errTimedRead
	}
	next := min(from+3, uint64(len(l.stamps)))
	for offset := from; offset < next; offset++ {
		if l.stamps[offset] >= 0 {
			visit(ListedOffset{Offset: int64(offset), Timestamp: l.stamps[offset]})
		}
	}
	return next, nil
}

func (l *timedLog) span(first, end uint64) timeindex.Span {
	return timeindex.Span{First: first, End: end, Newest: slices.Max(l.stamps[first:end]), Bytes: int64(end-first) * timeindex.SpanBytes() / 6}
}

func (l *timedLog) search(x *timeindex.Index) timeSearch {
	return timeSearch{x.Spans(l.start, uint64(len(l.stamps))), func(from uint64, visit func(ListedOffset)) (uint64, error) {
		next, err := l.read(from, visit)
		if err == nil {
			x.Refine(l.span(from, next))
		}
		return next, err
	}}
}

func TestTimeIndexAgreesWithAScan(t *testing.T) {
	t.Parallel()
	random, log, index := rand.New(rand.NewPCG(1, 2)), new(timedLog), new(timeindex.Index)
	for range 1500 {
		for range random.IntN(8) {
			log.stamps = append(log.stamps, int64(len(log.stamps)+random.IntN(200)))
			if n := uint64(len(log.stamps)); random.IntN(10) > 0 {
				index.Append(log.span(n-1, n))
			}
		}
		switch n := uint64(len(log.stamps)); random.IntN(20) {
		case 0:
			index.Trim(random.Uint64N(n + 1))
		case 1:
			index.Loosen(random.Uint64N(n + 1))
		case 2:
			index = timeindex.Decode(index.Encode(nil), n)
		}
		if n := uint64(len(log.stamps)); n > 0 {
			log.stamps[n-1-random.Uint64N(min(n, 50))] = -1
			log.start = min(n, log.start+random.Uint64N(6))
		}
		asked, first, newest := int64(random.IntN(len(log.stamps)+250)), int64(-1), int64(-1)
		for offset := int64(log.start); offset < int64(len(log.stamps)); offset++ {
			if stamp := log.stamps[offset]; stamp >= 0 && (newest < 0 || stamp > log.stamps[newest]) {
				newest = offset
			}
			if first < 0 && log.stamps[offset] >= asked {
				first = offset
			}
		}
		log.failAt = log.reads + random.IntN(10)
		if got, err := log.search(index).first(asked); !errors.Is(err, errTimedRead) && (err != nil || got.Offset != first) {
			t.Fatalf("timestamp %d is at %d, got %d, %v", asked, first, got.Offset, err)
		}
		if got, err := log.search(index).newest(); !errors.Is(err, errTimedRead) && (err != nil || got.Offset != newest) {
			t.Fatalf("the newest is at %d, got %d, %v", newest, got.Offset, err)
		}
	}
}

func TestTimeIndexAvoidsReadsAfterOneSearch(t *testing.T) {
	t.Parallel()
	log, index := &timedLog{stamps: make([]int64, 80_000)}, new(timeindex.Index)
	index.Append(timeindex.Unread(0, 80_000, timeindex.SpanBytes()))
	for i := range log.stamps {
		log.stamps[i] = int64(i)
	}
	if got, err := log.search(index).newest(); err != nil || got.Offset != int64(len(log.stamps)-1) {
		t.Fatalf("got %+v, %v", got, err)
	}
	log.reads = 0
	if got, err := log.search(index).first(70_000); err != nil || got.Offset != 70_000 || log.reads > 8 {
		t.Errorf("got %+v, %v after %d reads", got, err, log.reads)
	}
}

func TestQueuedSearchByTimeEndsWithItsContext(t *testing.T) {
	p := new(Partition)
	p.times.searching.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := p.SearchRecordTime(ctx, nil, 0, ReadUncommitted, nil)
	if !errors.Is(err, wire.ErrTransientNotCommitted) || !p.times.searching.Load() {
		t.Errorf("got %v; the running search keeps its turn: %t", err, p.times.searching.Load())
	}
}
