package segment

import (
	"slices"
	"sync"
	"sync/atomic"
)

// itemOverhead is what an entry in memory costs beside its data.
const itemOverhead = 160

// Cache is the tail cache: the newest entries of many logs in memory, as the
// same memory that the caller appended. One limit holds for all logs together,
// and the entries that became evictable (written and applied) first go first,
// whichever log they belong to.
//
// A log without readers, such as a follower's, bypasses the cache: see [Log.unread].
type Cache struct {
	limit       int64
	used        atomic.Int64
	appended    atomic.Int64 // by all logs, ever
	hits        atomic.Uint64
	misses      atomic.Uint64
	entryMisses atomic.Uint64

	mu   sync.Mutex
	runs []cacheRun // queue: runs[head:] is in use
	head int
}

// cacheRun says that a log's entries up to an index may go.
type cacheRun struct {
	l     *Log
	index uint64
}

// NewCache returns a cache with a limit in bytes. Entries that are not yet
// written and applied stay even above it.
func NewCache(limit int64) *Cache { return &Cache{limit: limit} }

// CacheStats are counters of a cache.
type CacheStats struct {
	// Bytes is the memory in use, Limit the limit.
	Bytes, Limit int64
	// Hits and Misses count reads served from memory and from a file;
	// EntryMisses counts reads of the owner (Entries) that went to a file.
	Hits, Misses, EntryMisses uint64
}

// Stats returns the counters.
func (c *Cache) Stats() CacheStats {
	return CacheStats{
		Bytes: c.used.Load(), Limit: c.limit,
		Hits: c.hits.Load(), Misses: c.misses.Load(), EntryMisses: c.entryMisses.Load(),
	}
}

// release queues a log's entries up to an index for eviction.
func (c *Cache) release(l *Log, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.runs); n > c.head && c.runs[n-1].l == l {
		c.runs[n-1].index = index
		return
	}
	if c.head > 64 && c.head > len(c.runs)/2 {
		n := copy(c.runs, c.runs[c.head:])
		clear(c.runs[n:])
		c.runs, c.head = c.runs[:n], 0
	}
	if len(c.runs) == cap(c.runs) {
		// Logs that lose their readers evict their own entries, so reclaim may never come to remove their runs. Growing by as much as
		// remains keeps the cost constant per run.
		c.runs, c.head = slices.DeleteFunc(c.runs, cacheRun.done), 0
		c.runs = slices.Grow(c.runs, len(c.runs))
	}
	c.runs = append(c.runs, cacheRun{l, index})
}

// done reports whether the run has been taken from the queue, or its entries have left the memory.
func (r cacheRun) done() bool { return r.l == nil || r.index <= r.l.bypassed.Load() }

// noteRead records that the log has a reader. Checking first spares concurrent readers a write to shared memory.
func (l *Log) noteRead() {
	if !l.read.Load() {
		l.read.Store(true)
	}
}

// noteAppend counts new entries. Owner.
func (l *Log) noteAppend(cost int64) {
	total := l.o.Cache.appended.Add(cost)
	if l.read.Load() {
		l.read.Store(false)
		l.unreadSince = total
	}
}

// unread reports whether an entry of the log has had no reader for as long as the cache could have kept it. Such a log evicts its entries
// at once, until it is read again. Their buffers are then reused while they are still in the processor's cache, and the logs that do have
// readers get the memory. Owner.
func (l *Log) unread() bool {
	return !l.read.Load() && l.o.Cache.appended.Load()-l.unreadSince > l.o.Cache.limit
}

// forget takes a log that was closed out of the queue, which would keep it in memory.
func (c *Cache) forget(l *Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs = slices.DeleteFunc(c.runs[c.head:], func(r cacheRun) bool { return r.l == l })
	c.head = 0
}

// reclaim evicts until the limit holds or nothing more may go. No log's lock is
// held by the caller.
func (c *Cache) reclaim() {
	for {
		excess := c.used.Load() - c.limit
		if excess <= 0 {
			return
		}
		c.mu.Lock()
		if c.head == len(c.runs) {
			c.runs, c.head = c.runs[:0], 0
			c.mu.Unlock()
			return
		}
		run := c.runs[c.head]
		c.runs[c.head] = cacheRun{}
		c.head++
		c.mu.Unlock()
		if more := run.l.evict(run.index, excess); more {
			c.mu.Lock()
			if c.head > 0 {
				c.head--
				c.runs[c.head] = run
			} else {
				c.runs = append([]cacheRun{run}, c.runs...)
			}
			c.mu.Unlock()
		}
	}
}
