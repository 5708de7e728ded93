package quota

import (
	"math"
	"sync/atomic"
	"time"
)

const (
	// trafficBurst is how much unused quota of bytes or requests a client can save. It adds 3 % to the traffic of a minute.
	trafficBurst = 2 * time.Second
	// rareBurst is the same for connections and partitions, which clients create in bursts when they start.
	rareBurst = 10 * time.Second
	// aheadBurst is how much quota requests can take ahead of waiting ones at a time.
	aheadBurst = 5 * time.Second
	// maxDebt keeps the arithmetic from overflowing with a tiny rate.
	maxDebt = 24 * time.Hour
	// requestsPerPercent converts request_percentage. Go has no thread time, so each request counts as 100 µs.
	requestsPerPercent = 100
)

// bucket is a token bucket, stored as the time at which it is full again. It may go into debt, so that a request above the burst passes.
type bucket struct {
	burst time.Duration
	full  atomic.Int64  // on the limiter's clock
	rate  atomic.Uint64 // the bits of a float64: tokens per second
	// skipped is the total cost of the requests that were refunded after their turn had come. Each moves all waiting requests up.
	skipped atomic.Int64
	retries retries
	// aheadFull is the time at which all of aheadBurst is available again.
	aheadFull atomic.Int64

	version uint64 // of the set that the rate is from; guarded by Limiter.mu
}

func newBucket(k Key) *bucket {
	if k == ControllerMutationRate || k == ConnectionCreationRate {
		return &bucket{burst: rareBurst}
	}
	return &bucket{burst: trafficBurst}
}

func (b *bucket) perSecond() float64 { return math.Float64frombits(b.rate.Load()) }

// deficit returns the time until the bucket is full.
func (b *bucket) deficit(now time.Duration) time.Duration {
	return max(0, time.Duration(b.full.Load())-now)
}

// debt returns the time until the next request may pass.
func (b *bucket) debt(now time.Duration) time.Duration { return max(0, b.deficit(now)-b.burst) }

// cost returns the time that pays for n tokens.
func (b *bucket) cost(n int) time.Duration {
	return time.Duration(min(math.Ceil(float64(n)*float64(time.Second)/b.perSecond()), float64(maxDebt)))
}

// take removes n tokens unless the debt exceeds a limit. It returns the debt before the call, and the time that it has added.
func (b *bucket) take(now time.Duration, n int, limit time.Duration) (debt, added time.Duration, taken bool) {
	cost := b.cost(n)
	for {
		full := b.full.Load()
		deficit := max(0, time.Duration(full)-now)
		if debt = max(0, deficit-b.burst); debt > limit {
			return debt, 0, false
		}
		if added = min(cost, maxDebt-deficit); b.full.CompareAndSwap(full, int64(now+deficit+added)) {
			return debt, added, true
		}
	}
}

// takeAhead removes n tokens in spite of a debt, unless aheadBurst is used up. That refills at half the rate, so that the other half pays
// off the debt.
func (b *bucket) takeAhead(now time.Duration, n int) bool {
	for {
		full := b.aheadFull.Load()
		refill := max(0, time.Duration(full)-now)
		if refill >= 2*aheadBurst {
			return false
		}
		if b.aheadFull.CompareAndSwap(full, int64(now+refill+2*b.cost(n))) {
			b.take(now, n, math.MaxInt64)
			return true
		}
	}
}

// setRate changes the rate. A higher one pays off the debt sooner. A lower one does not prolong it, since the tokens were taken within
// the earlier quota.
func (b *bucket) setRate(now time.Duration, rate float64) {
	old := math.Float64frombits(b.rate.Swap(math.Float64bits(rate)))
	for old != 0 && rate > old {
		full := b.full.Load()
		if b.full.CompareAndSwap(full, int64(now+scale(max(0, time.Duration(full)-now), old/rate))) {
			b.retries.resetSpacing()
			b.aheadFull.Store(0)
			return
		}
	}
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }
