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
	dead int // runs in use whose log is closed
}

// cacheOwner links the runs of a log to it, so that closing the log need not search the queue. Guarded by Cache.mu.
type cacheOwner struct {
	l    *Log // nil once it is closed
	runs int  // in the queue
}

// cacheRun says that a log's entries up to an index may go.
type cacheRun struct {
	owner *cacheOwner
	index uint64
}

// NewCache returns a cache with a limit in bytes. Entries that are not yet
// written and applied stay even above it.
func NewCache(limit int64) *Cache { return &Cache{limit: limit} }

// CacheStats are counters of a cache.
type CacheStats struct {
	// Bytes is the memory in use, Limit the limit.
	Bytes, Limit int64
	// Appended is the memory of all entries so far.
	Appended int64
	// Hits and Misses count reads served from memory and from a file;
	// EntryMisses counts reads of the owner (Entries) that went to a file.
	Hits, Misses, EntryMisses uint64
}

// Stats returns the counters.
func (c *Cache) Stats() CacheStats {
	return CacheStats{
		Bytes: c.used.Load(), Limit: c.limit, Appended: c.appended.Load(),
		Hits: c.hits.Load(), Misses: c.misses.Load(), EntryMisses: c.entryMisses.Load(),
	}
}

// release queues a log's entries up to an index for eviction.
func (c *Cache) release(l *Log, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.cacheOwner == nil {
		l.cacheOwner = &cacheOwner{l: l}
	}
	if n := len(c.runs); n > c.head && c.runs[n-1].owner == l.cacheOwner {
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
		c.dropDoneRuns()
		c.runs = slices.Grow(c.runs, len(c.runs))
	}
	c.runs = append(c.runs, cacheRun{l.cacheOwner, index})
	c.count(l.cacheOwner, 1)
}

// dropDoneRuns removes the runs that have been taken from the queue, or whose entries have left the memory. It requires c.mu.
func (c *Cache) dropDoneRuns() {
	c.runs = slices.DeleteFunc(c.runs, func(r cacheRun) bool {
		if r.owner == nil {
			return true
		}
		done := r.owner.l == nil || r.index <= r.owner.l.bypassed.Load()
		if done {
			c.count(r.owner, -1)
		}
		return done
	})
	c.head = 0
}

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

// count records that n runs of an owner have entered the queue, or left it if n is negative. It requires c.mu.
func (c *Cache) count(o *cacheOwner, n int) {
	if o.runs += n; o.l == nil {
		c.dead += n
	}
}

// forget unlinks a closed log from the queue, which would keep it in memory. Its runs are removed once half of the queue is dead, so
// closing all logs takes linear time.
func (c *Cache) forget(l *Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.cacheOwner == nil {
		return
	}
	l.cacheOwner.l = nil
	if c.dead += l.cacheOwner.runs; 2*c.dead >= len(c.runs)-c.head {
		c.dropDoneRuns()
	}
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
		c.count(run.owner, -1)
		l := run.owner.l
		c.mu.Unlock()
		if l != nil && l.evict(run.index, excess) {
			c.mu.Lock()
			c.count(run.owner, 1)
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
