package quota

import (
	"math"
	"time"
)

// Turn is the position of a waiting request. A request is charged when it gets its turn, and passes when the earlier ones are paid off, so
// the requests of all connections pass in their order of arrival. The zero value is a request that has not waited yet.
type Turn struct {
	position

	client          *Client
	key             Key
	cost            time.Duration // at the position's rate
	charged, passed bool
}

// position is the time at which a request may pass. The zero value is none.
type position struct {
	bucket  *bucket
	size    int // of the request
	at      time.Duration
	rate    float64 // at which at was computed
	skipped int64   // of the bucket, when at was computed
}

func (b *bucket) positionAt(at time.Duration, size int) position {
	return position{b, size, at, b.perSecond(), b.skipped.Load()}
}

// Refund returns the charge of a request that will not be executed, and resets the turn. Otherwise the retries of clients that time out
// would add debt faster than it is paid off. If the request has passed, all waiting ones are behind it, and move up. If not, its retry
// can resume its position.
func (t *Turn) Refund() {
	if b := t.bucket; t.charged {
		cost := int64(scale(t.cost, min(1, t.rate/b.perSecond())))
		if b.full.Add(-cost); t.passed {
			b.skipped.Add(cost)
		}
	}
	if t.bucket != nil && !t.passed && queues(t.key) {
		t.bucket.retries.vacate(t.client, t.position)
		t.client.served[t.key].Store(false)
	}
	*t = Turn{}
}

// Advance returns 0 if a request of n tokens may pass, and otherwise when to call it again. A request that could not pass within the given
// time is not charged. The caller must refund the turn of a request that stops waiting.
func (c *Client) Advance(t *Turn, k Key, n int, within time.Duration) (wait time.Duration) {
	b := c.bucket(k)
	if b == nil {
		return 0
	}
	now := c.limiter.now()
	if t.client == nil {
		if t.client, t.key = c, k; !c.served[k].Load() {
			t.position = b.retries.resume(c, now, n)
		}
	}
	if t.bucket != nil {
		t.moveUp(now, b.perSecond())
	}
	if !t.charged {
		if debt := t.charge(b, now, n, max(0, within)); !t.charged {
			return min(debt, recheck)
		}
	}
	// Earlier requests may have left for good, so none waits beyond the time at which all others are paid off.
	wait = max(0, min(t.at-now, t.bucket.deficit(now)-t.cost))
	if t.passed = wait == 0; t.passed {
		c.served[k].Store(true)
	}
	return min(wait, recheck)
}

// moveUp applies a higher rate, and the refunds of requests that had passed.
func (t *Turn) moveUp(now time.Duration, rate float64) {
	if rate > t.rate {
		t.at, t.cost, t.rate = now+scale(t.at-now, t.rate/rate), scale(t.cost, t.rate/rate), rate
	}
	skipped := t.bucket.skipped.Load()
	t.at, t.skipped = t.at-time.Duration(skipped-t.skipped), skipped
}

// charge charges a request if its position or the end of the queue is within a limit, and otherwise reserves a position for its retry.
// It returns the debt before the call.
func (t *Turn) charge(b *bucket, now time.Duration, n int, limit time.Duration) time.Duration {
	due := t.bucket != nil && t.at-now <= limit
	if due {
		limit = math.MaxInt64
	}
	debt, cost, taken := b.take(now, n, limit)
	switch at := now + debt; {
	case taken:
		if due {
			at = min(at, t.at)
		}
		t.position, t.cost, t.charged = b.positionAt(at, n), cost, true
	case t.bucket == nil && queues(t.key):
		if at, ok := b.retries.reserve(now, debt, b.cost(n)); ok {
			t.position = b.positionAt(at, n)
		}
	}
	return debt
}
