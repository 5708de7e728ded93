package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/objstore"
)

const (
	// FailureTime is how long the error of a load is reported to readers. The next read after that tries again.
	FailureTime = time.Second
	// maxQueued bounds the footers, and the blocks, that wait for a request or for memory. Further reads fail.
	maxQueued = 1 << 16
	// footerShare is the fraction of the memory that holds footers.
	footerShare = 8
	// readerShare is the fraction of the blocks that one reader may demand at once.
	readerShare = 8
)

var (
	errTimeout   = errors.New("the object store did not respond within tiered.read_timeout")
	errQueueFull = errors.New("too many reads are waiting for the object store")
	errNoStore   = errors.New("this node has no object store: set tiered.location")
)

// Pending is the error of a read whose bytes are being loaded. The caller releases what it holds, waits, and repeats the read.
type Pending struct{ done chan struct{} }

func (*Pending) Error() string { return "the messages are being loaded from the object store" }

// Done is closed when the load has succeeded or failed.
func (p *Pending) Done() <-chan struct{} { return p.done }

// Ended reports whether Done is closed. It is false for nil.
func (p *Pending) Ended() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// LoadError is the error of a read whose bytes could not be loaded.
type LoadError struct {
	Object Name
	Err    error
}

func (e *LoadError) Error() string { return fmt.Sprintf("read object %s: %v", e.Object, e.Err) }

func (e *LoadError) Unwrap() error { return e.Err }

// Lost reports whether the object is missing, corrupt or archived. Otherwise the store is unavailable.
func (e *LoadError) Lost() bool { return IsLost(e.Err) }

// CacheConfig configures a Cache. All fields are required.
type CacheConfig struct {
	Store    objstore.Store
	Memory   *memory.Account
	Requests int           // concurrent GETs
	Timeout  time.Duration // without progress, after which a load fails
	Logger   *slog.Logger
	// Loaded is called after a Pending of a partition has ended. It must not block.
	Loaded func(group.ID)
	// Lost is called when a load has found an object lost. It must not block.
	Lost func(Name)
}

// CacheStats counts the blocks that reads have found in the cache, and those that they had to wait for.
type CacheStats struct{ Hits, Misses uint64 }

// Cache holds the footers and the verified, still encrypted blocks that a node has read from the store. Reads use it through a [Log], and
// never wait: a miss queues one load, which all its readers share. It is safe for concurrent use, and has goroutines only during loads.
//
// Memory is reserved before a request starts. A block that a reader has waited for is not evicted until that reader has had time to use
// it, so with more readers than memory each of them slows down, but makes progress.
type Cache struct {
	cfg      CacheConfig
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	errorLog *loglimit.Limit

	mu              sync.Mutex
	footers, blocks pool  // separate, so that neither can starve the other
	served          *pool // of the last demanded load
	streams         streams
	requests        int         // in flight
	retry           *time.Timer // set while queued loads wait for memory
	stats           CacheStats
}

// NewCache returns an empty cache.
func NewCache(cfg CacheConfig) *Cache {
	c := &Cache{cfg: cfg, errorLog: loglimit.New(10, time.Minute)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.footers.init(cfg.Memory, cfg.Memory.Size/footerShare)
	c.blocks.init(cfg.Memory, cfg.Memory.Size-c.footers.limit)
	protection := min(maxProtection, cfg.Timeout/2) // an abandoned entry must not outlast the reads that wait for its memory
	c.footers.protection, c.blocks.protection = protection, protection
	c.blocks.interrupted = c.splitEvicted
	return c
}

// Close fails all loads, and waits for their requests. c may be nil.
func (c *Cache) Close() {
	if c == nil {
		return
	}
	c.mu.Lock()
	c.cancel()
	if c.retry != nil {
		c.retry.Stop()
	}
	c.startQueued(time.Now())
	c.mu.Unlock()
	c.wg.Wait()
}

// Stats returns the counters. c may be nil.
func (c *Cache) Stats() CacheStats {
	if c == nil {
		return CacheStats{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// LoadsPerReader returns how many loads a reader of scattered offsets may have pending. Each keeps its memory from other readers until
// it is read or its protection ends. c may be nil.
func (c *Cache) LoadsPerReader() int {
	if c == nil {
		return 1
	}
	return max(1, min(c.cfg.Requests, int(c.blocks.limit/blockSize/readerShare)))
}

func (c *Cache) poolOf(p *part) *pool {
	if p.isFooter() {
		return &c.footers
	}
	return &c.blocks
}

// demand returns the loaded entry of a part that a read needs, or else a *Pending or a *LoadError. It requires c.mu.
func (c *Cache) demand(p part, now time.Time) (*entry, error) {
	pool := c.poolOf(&p)
	e := pool.find(p.key(), now)
	if e == nil {
		if err := c.ctx.Err(); err != nil || pool.queue.len >= maxQueued {
			return nil, &LoadError{p.name, cmp.Or(err, errQueueFull)}
		}
		e = pool.insert(p)
		pool.queue.push(e)
		defer c.startQueued(now)
	}
	switch {
	case e.err != nil:
		return nil, e.err
	case e.loaded():
		pool.touch(e, now)
		return e, nil
	case e.demandedAt.IsZero():
		if e.demandedAt = now; !p.isFooter() {
			c.stats.Misses++
		}
	}
	if e.usedAt = now; now.Sub(e.demandedAt) >= c.cfg.Timeout {
		return nil, &LoadError{p.name, errTimeout} // the load stays queued
	}
	return nil, e.pending
}

// startQueued starts the demanded loads for which there is a request and memory. Footers and blocks take turns. It requires c.mu.
func (c *Cache) startQueued(now time.Time) {
	for {
		first, second := &c.blocks, &c.footers
		if c.served == first {
			first, second = second, first
		}
		if !c.startNext(first, now) && !c.startNext(second, now) {
			return
		}
	}
}

// startNext starts or drops the next load of a pool, and reports whether it did.
func (c *Cache) startNext(pool *pool, now time.Time) bool {
	if pool.queue.len == 0 {
		return false
	}
	switch e := pool.queue.peek(); {
	case c.ctx.Err() != nil, now.Sub(e.usedAt) > 2*c.cfg.Timeout: // no reader has asked again
		pool.remove(pool.queue.pop())
		close(e.pending.done)
		if c.ctx.Err() == nil { // a long poll may still be waiting; Loaded must not run under c.mu
			c.wg.Go(func() { c.cfg.Loaded(e.name.Group) })
		}
	case c.requests >= c.cfg.Requests:
		return false
	case !pool.reserve(e, now):
		c.retryLater()
		return false
	default:
		c.served = pool
		c.start(pool.queue.pop())
	}
	return true
}

// retryLater has startQueued called again, since no event marks the end of an entry's protection. It requires c.mu.
func (c *Cache) retryLater() {
	if c.retry != nil {
		return
	}
	c.cfg.Memory.Refuse()
	c.retry = time.AfterFunc(readGrace/2, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.retry = nil
		c.startQueued(time.Now())
	})
}

// start loads adjacent parts of an object, whose memory is reserved, with one request. It requires c.mu.
func (c *Cache) start(entries ...*entry) {
	c.requests++
	c.wg.Go(func() {
		c.load(entries)
		c.endRequest()
	})
}

// tryBeginRequest counts a further request if the limit allows it.
func (c *Cache) tryBeginRequest() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.requests >= c.cfg.Requests {
		return false
	}
	c.requests++
	return true
}

func (c *Cache) endRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests--
	c.startQueued(time.Now())
}

// complete ends the load of an entry, and wakes its readers.
func (c *Cache) complete(e *entry, result content) {
	c.mu.Lock()
	c.poolOf(&e.part).fill(e, result, time.Now())
	close(e.pending.done)
	demanded := !e.demandedAt.IsZero()
	c.mu.Unlock()
	if demanded {
		c.cfg.Loaded(e.name.Group)
	}
}
