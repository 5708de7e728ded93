package tier

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/bubble"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const (
	storeLatency = 50 * time.Millisecond
	readTimeout  = 10 * time.Second
	// perBlock is the number of messages in a block of objectOf.
	perBlock = 4
)

type testObject struct {
	Object

	content []byte
}

// objectOf returns an object with one message of size bytes per batch.
func objectOf(t testing.TB, base uint64, messages, size int) testObject {
	s, payload := newTestSegment(base), make([]byte, size)
	s.data = slices.Grow(s.data, messages*(size+512))
	for i := range uint64(messages) {
		s.add(1, recordtest.Batch(base+i, 1000*(base+i+1), payload))
	}
	u, content := s.prepare(t, nil)
	return testObject{u.Object, content}
}

func blocksOf(t testing.TB, base uint64, blocks int) testObject {
	return objectOf(t, base, blocks*perBlock, blockSize/perBlock)
}

type cacheRig struct {
	*Cache

	t       *testing.T
	store   *simstore.Store
	account *memory.Account
	logged  bytes.Buffer
	woken   atomic.Int32
}

func newCacheRig(t *testing.T, size int64, requests int) *cacheRig {
	r := &cacheRig{t: t, store: simstore.New(), account: &memory.New(memory.Unlimited, 1, 0)[memory.Remote]}
	r.account.Size = size
	r.store.SetFaults(simstore.Faults{Latency: storeLatency})
	r.Cache = NewCache(CacheConfig{
		Store: r.store, Memory: r.account, Requests: requests, Timeout: readTimeout, Logger: slog.New(slog.NewTextHandler(&r.logged, nil)),
		Loaded: func(group.ID) { r.woken.Add(1) }, Lost: func(Name) {},
	})
	t.Cleanup(r.Close)
	return r
}

func (r *cacheRig) log(id int, objects ...testObject) Log {
	l := Log{Cache: r.Cache, Group: group.ID(id)}
	for _, o := range objects {
		l.Objects = append(l.Objects, o.Object)
		r.store.Restore(l.footerOf(o.Object).name.String(), o.content)
	}
	return l
}

// read waits for up to count messages, checks their offsets, and returns the next one.
func (r *cacheRig) read(l Log, from uint64, count uint32) (uint64, error) {
	var view reader.View
	for {
		err := l.View(&view, from, uint64(count), math.MaxInt32)
		if pending, ok := errors.AsType[*Pending](err); ok {
			<-pending.Done()
			continue
		} else if err != nil {
			return from, err
		}
		var out reader.Result
		err = reader.New(nil, nil).Read(r.t.Context(), &view, reader.Query{From: from, MaxCount: count, MaxBytes: math.MaxInt32}, &out)
		if out.Count == 0 || record.BaseOffset(out.Records()[0]) != from || out.Next != from+uint64(out.Count) {
			r.t.Errorf("from %d: %d messages from %d up to %d, %v", from, out.Count, out.First, out.Next, err)
		}
		next := out.Next
		out.Release()
		return next, err
	}
}

func (r *cacheRig) readAll(l Log, count uint32) {
	for next, err := uint64(0), error(nil); next < l.End(); {
		if next, err = r.read(l, next, count); err != nil {
			r.t.Errorf("offset %d: %v", next, err)
			return
		}
		if used := r.account.Used(); used > r.account.Size {
			r.t.Errorf("%d bytes in an account of %d", used, r.account.Size)
		}
	}
}

func (r *cacheRig) gets() int { return r.store.Requests(simstore.Get) }

func TestReadersShareOneFooterAndOneBlock(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, began := newCacheRig(t, 64<<20, 32), time.Now()
		l := r.log(1, blocksOf(t, 0, 3))
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() {
				if next, err := r.read(l, perBlock+1, 100); next != 2*perBlock {
					t.Errorf("read up to %d, %v", next, err)
				}
			})
		}
		readers.Wait()
		synctest.Wait()
		if r.gets() != 2 || r.woken.Load() != 2 || time.Since(began) != 2*storeLatency || r.Stats() != (CacheStats{Hits: 10, Misses: 1}) {
			t.Errorf("%d requests and %d notifications in %v; %+v", r.gets(), r.woken.Load(), time.Since(began), r.Stats())
		}
	})
}

func TestReadAheadLoadsRangesAcrossObjects(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, began := newCacheRig(t, 128<<20, 32), time.Now()
		r.readAll(r.log(1, blocksOf(t, 0, 12), blocksOf(t, 12*perBlock, 12)), perBlock)
		if r.gets() > 13 || time.Since(began) > 5*storeLatency {
			t.Errorf("24 blocks took %d requests and %v", r.gets(), time.Since(began))
		}
	})
}

func TestManyReadersStayWithinTheAccountAndLoadNothingTwice(t *testing.T) {
	virtualtime.Prefer(t, func(t *testing.T) {
		r, objects := newCacheRig(t, 512<<10, 32), []testObject{objectOf(t, 0, 3, 4<<10), objectOf(t, 3, 3, 4<<10)}
		r.store.SetFaults(simstore.Faults{Latency: time.Millisecond})
		const partitions = 200
		var readers sync.WaitGroup
		for id := range partitions {
			readers.Go(func() { r.readAll(r.log(id, objects...), 1) })
		}
		readers.Wait()
		if misses := r.Stats().Misses; bubble.Active() && misses != 2*partitions || r.account.Full() == 0 {
			t.Errorf("%d blocks were loaded; the account was full %d times", misses, r.account.Full())
		}
	})
}

func TestBlockLargerThanTheAccountAndBlocksWithoutOffsets(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newTestSegment(0)
		for offset := range uint64(2) {
			s.add(1, record.AppendControl(nil, record.KindCommands, make([]byte, blockSize)))
			s.add(1, recordtest.Batch(offset, 1000, make([]byte, blockSize)))
		}
		u, content := s.prepare(t, nil)
		r := newCacheRig(t, 64<<10, 32)
		l := r.log(1, testObject{u.Object, content})
		for offset := range uint64(2) {
			if _, err := r.read(l, offset, 2); err != nil || r.account.Used() > blockSize+64<<10 || r.gets() != 2+int(offset) {
				t.Errorf("offset %d: %v; %d bytes, %d requests", offset, err, r.account.Used(), r.gets())
			}
		}
	})
}

func TestUnreadBlockIsProtectedForALimitedTime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 64<<10, 32), objectOf(t, 0, 1, 40<<10)
		abandoned := r.log(1, o)
		for range 2 {
			<-abandoned.View(new(reader.View), 0, 1, 1).(*Pending).Done()
		}
		began := time.Now()
		if r.readAll(r.log(2, o), 1); time.Since(began).Truncate(time.Second) != maxProtection {
			t.Errorf("the second reader waited for %v", time.Since(began))
		}
	})
}

func TestAbandonedBlockDoesNotOutlastAShortTimeout(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 64<<10, 32), objectOf(t, 0, 1, 40<<10)
		cfg := r.cfg
		cfg.Timeout = 3 * time.Second
		r.Cache = NewCache(cfg)
		defer r.Close()
		abandoned := r.log(1, o)
		for range 2 {
			<-abandoned.View(new(reader.View), 0, 1, 1).(*Pending).Done()
		}
		began := time.Now()
		if r.readAll(r.log(2, o), 1); time.Since(began) >= cfg.Timeout {
			t.Errorf("the second reader waited for %v", time.Since(began))
		}
	})
}

func TestProtectionsOfAbandonedLoadsDoNotAddUp(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 64<<10, 32), objectOf(t, 0, 1, 40<<10)
		for id := 1; id <= 3; id++ {
			abandoned := r.log(id, o)
			<-abandoned.View(new(reader.View), 0, 1, 1).(*Pending).Done()
			_ = abandoned.View(new(reader.View), 0, 1, 1) // queues the block
		}
		began := time.Now()
		if r.readAll(r.log(4, o), 1); time.Since(began) >= readTimeout {
			t.Errorf("the last reader waited for %v", time.Since(began))
		}
	})
}

func TestPartitionsTakeTurns(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, began := newCacheRig(t, 1<<20, 1), time.Now()
		for base := range uint64(20) {
			o := objectOf(t, base, 1, 10)
			_, _ = r.log(1, o).Footer(o.Object)
		}
		if r.readAll(r.log(2, objectOf(t, 0, 1, 10)), 1); time.Since(began) > 5*storeLatency {
			t.Errorf("the other partition waited for %v", time.Since(began))
		}
	})
}

func TestQueuedBlocksDoNotStarveAFooter(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 1<<20, 1), objectOf(t, 0, 1, 10)
		const busy = 20
		awaitFooter := func(id int) {
			_, err := r.log(id, o).Footer(o.Object)
			<-err.(*Pending).Done()
		}
		for id := range busy {
			awaitFooter(id)
		}
		for id := range busy {
			_ = r.log(id, o).View(new(reader.View), 0, 1, 1)
		}
		began := time.Now()
		if awaitFooter(busy); time.Since(began) > 2*storeLatency {
			t.Errorf("the footer took %v", time.Since(began))
		}
	})
}

func TestFailedLoadIsReportedAndThenRetried(t *testing.T) {
	o := objectOf(t, 0, 2, 100)
	for name, c := range map[string]struct {
		fault func(s *simstore.Store, object string)
		lost  bool
		gets  int
		took  time.Duration
	}{
		"missing":        {func(s *simstore.Store, name string) { s.Lose(name) }, true, 1, storeLatency},
		"truncated":      {func(s *simstore.Store, name string) { s.Restore(name, o.content[:100]) }, true, 2, 2 * storeLatency},
		"corrupt footer": {func(s *simstore.Store, name string) { s.Corrupt(name, len(o.content)-1) }, true, 2, 2 * storeLatency},
		"corrupt block":  {func(s *simstore.Store, name string) { s.Corrupt(name, 400) }, true, 3, 3 * storeLatency},
		"down":           {func(s *simstore.Store, _ string) { s.SetFaults(simstore.Faults{Down: true}) }, false, 2, 0},
		"broken":         {func(s *simstore.Store, _ string) { s.SetFaults(simstore.Faults{BrokenReads: 1}) }, false, 2, 0},
		"hanging":        {func(s *simstore.Store, _ string) { s.SetFaults(simstore.Faults{Hang: true}) }, false, 2, readTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				r, began := newCacheRig(t, 1<<20, 32), time.Now()
				l := r.log(1, o)
				object := r.store.Names("data/")[0]
				c.fault(r.store, object)
				for range 2 {
					_, err := r.read(l, 0, 1)
					failure, ok := errors.AsType[*LoadError](err)
					if !ok || failure.Lost() != c.lost || r.gets() != c.gets || time.Since(began) != c.took {
						t.Fatalf("%v after %d requests and %v", err, r.gets(), time.Since(began))
					}
				}
				if !strings.Contains(r.logged.String(), object+" first_offset=0 last_offset=1") {
					t.Errorf("log: %s", &r.logged)
				}
				r.store.SetFaults(simstore.Faults{})
				time.Sleep(FailureTime)
				r.readAll(r.log(1, o), 1)
			})
		})
	}
}

func TestCorruptBlockDoesNotFailItsRange(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newCacheRig(t, 64<<20, 32)
		l := r.log(1, blocksOf(t, 0, 4))
		r.store.Corrupt(r.store.Names("data/")[0], 2*blockSize+blockSize/2)
		for block := range uint64(4) {
			if _, err := r.read(l, block*perBlock, perBlock); (err != nil) != (block == 2) {
				t.Errorf("block %d: %v", block, err)
			}
		}
	})
}

func TestSlowRequestIsHedged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, began := newCacheRig(t, 1<<20, 32), time.Now()
		r.store.SetFaults(simstore.Faults{Before: func(ctx context.Context, _ simstore.Op, _ string) error {
			if r.gets() == 1 {
				<-ctx.Done()
			}
			return nil
		}})
		r.readAll(r.log(1, objectOf(t, 0, 1, 10)), 1)
		if synctest.Wait(); time.Since(began) != hedgeAfter || r.gets() != 3 || r.requests != 0 {
			t.Errorf("%d requests in %v, %d still counted", r.gets(), time.Since(began), r.requests)
		}
	})
}

func TestQueuedLoadsTimeOutAndEndWithTheCache(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 1<<20, 1), objectOf(t, 0, 1, 10)
		r.store.SetFaults(simstore.Faults{Hang: true})
		var last *Pending
		for id := range 5 {
			_, err := r.log(id, o).Footer(o.Object)
			last = err.(*Pending)
		}
		time.Sleep(readTimeout)
		if _, err := r.log(4, o).Footer(o.Object); !errors.Is(err, errTimeout) || r.gets() > 2 {
			t.Errorf("%v after %d requests", err, r.gets())
		}
		r.Close()
		if _, err := r.read(r.log(4, o), 0, 1); !last.Ended() || !errors.Is(err, context.Canceled) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestLongReadDoesNotFillALargeAccount(t *testing.T) {
	var p pool
	p.init(&memory.New(memory.Unlimited, 1, 0)[memory.Remote], 1<<30)
	now := time.Now()
	for i := range int64(500) {
		e := p.insert(part{Block: Block{Pos: 1 + i*blockSize, Size: blockSize}})
		if now = now.Add(10 * time.Millisecond); !p.reserve(e, now) || p.used > modestSize+e.cost() {
			t.Fatalf("%d bytes at block %d", p.used, i)
		}
		p.fill(e, content{block: new(blockSource)}, now)
		p.release(e, now)
	}
}

func TestEstimateTime(t *testing.T) {
	l := Log{Objects: []Object{{Base: 10, Next: 21, FirstTime: 100, LastTime: 200}, {Base: 21, Next: 22, FirstTime: 300, LastTime: 300}}}
	for offset, want := range map[uint64]uint64{10: 100, 15: 150, 20: 200, 21: 300} {
		if got := l.EstimateTime(offset); got != want {
			t.Errorf("offset %d: %d, want %d", offset, got, want)
		}
	}
}

// A long poll or a queue does not repeat its read until it is woken.
func TestDroppedLoadWakesItsPartition(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 1<<20, 1), objectOf(t, 0, 1, 10)
		r.store.SetFaults(simstore.Faults{Hang: true})
		const partitions = 5
		for id := range partitions {
			_, _ = r.log(id, o).Footer(o.Object)
		}
		if time.Sleep(4 * readTimeout); r.woken.Load() != partitions || r.gets() >= partitions {
			t.Errorf("%d partitions woken after %d requests", r.woken.Load(), r.gets())
		}
	})
}
