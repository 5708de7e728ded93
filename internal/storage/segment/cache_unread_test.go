package segment

import (
	"math/rand/v2"
	"testing"
)

func TestLogWithoutReadersBypassesTheCache(t *testing.T) {
	const limit = 64 << 10
	cache, rng := NewCache(limit), rand.New(rand.NewPCG(1, 2))
	unread, followed := newEnv(t, Options{Cache: cache}), newEnv(t, Options{Cache: cache})
	apply := func(e *env) {
		e.append(rng, 1, 1, 1, 1000)
		e.l.Applied(e.l.LastIndex())
	}
	readLast := func(e *env) (hit bool) {
		misses := cache.Stats().EntryMisses
		if es, err := e.l.Entries(e.l.LastIndex(), e.l.LastIndex()+1, limit); err != nil || len(es) != 1 {
			t.Fatalf("%d entries, error %v", len(es), err)
		}
		return cache.Stats().EntryMisses == misses
	}
	for range 20 {
		for range 2 * limit / 1000 {
			apply(unread)
		}
		if n := len(unread.l.items); n != 0 {
			t.Fatalf("a log without readers keeps %d entries", n)
		}
		// The other log is read once per entry, however rarely that is.
		if apply(followed); !readLast(followed) && followed.l.LastIndex() > 1 {
			t.Fatal("a reader that keeps up missed the cache")
		}
		if readLast(unread) {
			t.Fatal("an evicted entry was served from memory")
		}
		if apply(unread); !readLast(unread) {
			t.Fatal("a read did not resume caching")
		}
	}
}

func TestRunsOfBypassedEntriesDoNotAccumulate(t *testing.T) {
	cache, logs := NewCache(1<<30), []*Log{{}, {}}
	for index := range uint64(10_000) {
		for _, l := range logs {
			cache.release(l, index+1)
			l.bypassed.Store(index)
		}
	}
	if n := len(cache.runs); n < len(logs) || n > 32 {
		t.Errorf("the queue has %d runs for %d entries in memory", n, len(logs))
	}
}
