package quota

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxBuckets bounds the buckets that clients can cause by choosing names. Beyond it, a user's new client ids share one bucket, and so
	// do new addresses.
	maxBuckets = 1 << 16
	// minSweep is the number of buckets at which full ones are first dropped.
	minSweep = 1 << 10
	// sweepPause limits how often a table that stays at maxBuckets is swept.
	sweepPause = time.Second
)

// Limiter holds the token buckets of one node. It is safe for concurrent use.
type Limiter struct {
	quotas func() *Set
	now    func() time.Duration
	seed   maphash.Seed

	sweeps    atomic.Uint64 // clients look their buckets up again after a sweep
	throttled [KeyCount]atomic.Int64
	throttles throttleTable

	mu      sync.Mutex
	set     *Set
	version uint64             // counts the changes of set
	buckets map[uint64]*bucket // by the hash of owner and key, so that long client ids take no memory
	sweepAt int
	swept   time.Duration
}

// NewLimiter returns a limiter for the current result of quotas. now is a monotonic clock that is never negative.
func NewLimiter(quotas func() *Set, now func() time.Duration) *Limiter {
	return &Limiter{quotas: quotas, now: now, seed: maphash.MakeSeed(), buckets: map[uint64]*bucket{}, sweepAt: minSweep}
}

// Throttled returns the time for which a key has held connections back, summed over the connections.
func (l *Limiter) Throttled(k Key) time.Duration { return time.Duration(l.throttled[k].Load()) }

// resolution is the buckets of a client. It is immutable, and valid while the set and the number of sweeps stay the same.
type resolution struct {
	set     *Set
	sweeps  uint64
	buckets [ConnectionsMax]*bucket // nil = no limit
}

func (l *Limiter) resolve(c *Client) *resolution {
	l.mu.Lock()
	defer l.mu.Unlock()
	if set := l.quotas(); set != l.set { // read under the lock, so that no rate reverts to that of an older set
		l.set = set
		l.version++
	}
	now := l.now()
	l.sweep(now)
	r, limits := &resolution{set: l.set, sweeps: l.sweeps.Load()}, c.limits(l.set)
	for k := range ConnectionsMax {
		if limits[k].Value != 0 {
			r.buckets[k] = l.findBucket(now, c, k, limits[k])
		}
	}
	return r
}

// sweep drops the full buckets, which are equal to new ones, each time the table has doubled. It requires l.mu.
func (l *Limiter) sweep(now time.Duration) {
	if len(l.buckets) < l.sweepAt || l.sweepAt == maxBuckets && now-l.swept < sweepPause {
		return
	}
	l.sweeps.Add(1)
	maps.DeleteFunc(l.buckets, func(_ uint64, b *bucket) bool { return b.deficit(now) == 0 })
	l.sweepAt, l.swept = min(max(2*len(l.buckets), minSweep), maxBuckets), now
}

// findBucket returns the bucket of a limit, with the current rate. It requires l.mu.
func (l *Limiter) findBucket(now time.Duration, c *Client, k Key, limit Limit) *bucket {
	type name struct {
		owner Entity
		key   Key
	}
	id := maphash.Comparable(l.seed, name{limit.Owner, k})
	if l.buckets[id] == nil && len(l.buckets) >= maxBuckets && limit.Owner != (Entity{User: Name(c.user)}) {
		id = maphash.Comparable(l.seed, name{Entity{User: Name(c.user), ClientID: Part{Kind: Any}}, k})
	}
	b := l.buckets[id]
	if b == nil {
		b = newBucket(k)
		l.buckets[id] = b
	}
	if b.version != l.version {
		if b.version = l.version; k == RequestPercentage {
			limit.Value *= requestsPerPercent
		}
		b.setRate(now, limit.Value)
	}
	return b
}
