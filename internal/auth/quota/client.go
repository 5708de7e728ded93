package quota

import (
	"context"
	"math"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

const (
	// recheck is how soon a waiting request notices a changed quota.
	recheck = 100 * time.Millisecond
	// minReply is how much of its rate a consumer may always get in one reply.
	minReply = 100 * time.Millisecond
)

// Client is one connection's access to the buckets of its user and client id, or of its address. It follows changes of the quotas, and is
// safe for concurrent use. A nil Client has no limits. Its methods take every key but [ConnectionsMax], which is not a rate.
type Client struct {
	limiter        *Limiter
	user, clientID string
	address        netip.Addr

	resolved       atomic.Pointer[resolution]
	throttledUntil [ConnectionsMax]atomic.Int64 // how far the metric has counted
	// served is whether the latest request has passed, so that the next one is no retry. A new connection may carry a retry.
	served [ConnectionsMax]atomic.Bool
}

// Client returns the access for a user's connection.
func (l *Limiter) Client(user, clientID string) *Client {
	return &Client{limiter: l, user: user, clientID: clientID}
}

// Address returns the access for a new connection from a valid address.
func (l *Limiter) Address(address netip.Addr) *Client { return &Client{limiter: l, address: address} }

func (c *Client) limits(s *Set) [KeyCount]Limit {
	if c.address.IsValid() {
		return s.ForAddress(c.address)
	}
	return s.ForClient(c.user, c.clientID)
}

// bucket returns nil if the key is not limited.
func (c *Client) bucket(k Key) *bucket {
	if c == nil {
		return nil
	}
	l, r := c.limiter, c.resolved.Load()
	if r == nil || r.set != l.quotas() || r.sweeps != l.sweeps.Load() {
		r = l.resolve(c)
		c.resolved.Store(r)
	}
	return r.buckets[k]
}

// Limited reports whether a quota applies.
func (c *Client) Limited(k Key) bool { return c.bucket(k) != nil }

// Debt returns the time until a new request may pass.
func (c *Client) Debt(k Key) time.Duration {
	if b := c.bucket(k); b != nil {
		return b.debt(c.limiter.now())
	}
	return 0
}

// Charge takes n bytes, requests, partitions or connections from the bucket, whatever its debt.
func (c *Client) Charge(k Key, n int) {
	if b := c.bucket(k); b != nil && n > 0 {
		b.take(c.limiter.now(), n, math.MaxInt64)
	}
}

// TryCharge is Charge unless the bucket is in debt.
func (c *Client) TryCharge(k Key, n int) bool {
	b := c.bucket(k)
	if b == nil {
		return true
	}
	_, _, taken := b.take(c.limiter.now(), n, 0)
	if taken && !c.served[k].Load() {
		c.served[k].Store(true)
	}
	return taken
}

// TryChargeAhead is TryCharge for a request that may pass a debt, as long as such requests take at most half of the rate.
func (c *Client) TryChargeAhead(k Key, n int) bool {
	b := c.bucket(k)
	return b == nil || c.TryCharge(k, n) || b.takeAhead(c.limiter.now(), n)
}

// ReplyLimit lowers the size limit of a reply to a consumer's saved quota. Replies are charged afterwards, so concurrent ones can each get
// all of it, which adds debt. The result is at least 1, unless limit is lower.
func (c *Client) ReplyLimit(limit int) int {
	b := c.bucket(ConsumerByteRate)
	if b == nil {
		return limit
	}
	share := max(minReply, b.burst-b.deficit(c.limiter.now()))
	return int(min(float64(limit), max(1, b.perSecond()*share.Seconds())))
}

// Await waits until a request of n tokens may pass, and charges it. It returns false, and charges nothing, if that takes longer than
// within, or if ctx ends or proceed returns false first. proceed is called about ten times a second, and may be nil.
func (c *Client) Await(ctx context.Context, k Key, n int, within time.Duration, proceed func() bool) bool {
	return c.TryCharge(k, n) || c.AwaitTurn(ctx, new(Turn), k, n, within, proceed)
}

// AwaitTurn is Await for a caller that may have to refund the turn after it has passed.
func (c *Client) AwaitTurn(ctx context.Context, turn *Turn, k Key, n int, within time.Duration, proceed func() bool) bool {
	for deadline := c.limiter.now() + within; ; {
		left := deadline - c.limiter.now()
		wait := c.Advance(turn, k, n, left)
		if wait == 0 {
			return true
		}
		if !turn.charged {
			wait = min(wait, left)
		}
		if c.RecordThrottle(k, wait); wait <= 0 || !clock.Sleep(ctx, wait) || proceed != nil && !proceed() {
			turn.Refund()
			return false
		}
	}
}

// RecordThrottle adds to [Limiter.Throttled] that the connection is held back for d from now. Overlapping times count once.
func (c *Client) RecordThrottle(k Key, d time.Duration) {
	if c == nil || d <= 0 {
		return
	}
	now := c.limiter.now()
	for end := int64(now + d); ; {
		counted := c.throttledUntil[k].Load()
		if end <= counted {
			return
		}
		if c.throttledUntil[k].CompareAndSwap(counted, end) {
			c.limiter.throttled[k].Add(end - max(counted, int64(now)))
			if c.user != "" {
				c.limiter.throttles.record(throttleKey{c.user, k}, now, d)
			}
			return
		}
	}
}
