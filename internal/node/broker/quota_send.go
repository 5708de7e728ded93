package broker

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// smallRequest is the size up to which a request may always wait for [quota.RequestPercentage]. A connection has only one that does.
const smallRequest = 4 << 10

// sendQuotas are the quotas that a send pays, in order.
var sendQuotas = [...]quota.Key{quota.RequestPercentage, quota.ProducerByteRate}

// sendThrottle is the state of a send that waits in its queue for a quota. It is guarded by the queue's mutex.
type sendThrottle struct {
	buckets  *quota.Client
	unpaid   []quota.Key
	turn     quota.Turn // for unpaid[0]
	size     int
	deadline time.Duration // since the broker's start
	held     bool          // it counts in heldSends
}

func (t *sendThrottle) cost() int {
	if t.unpaid[0] == quota.RequestPercentage {
		return 1
	}
	return t.size
}

// throttleSend charges a send. It returns nil if the send need not wait.
func (c *Conn) throttleSend(user uint32, size int) *sendThrottle {
	t := sendThrottle{buckets: c.iggyTenant(user).client(), unpaid: sendQuotas[:], size: size}
	for t.buckets != nil && len(t.unpaid) > 0 {
		if !t.buckets.TryCharge(t.unpaid[0], t.cost()) {
			waiting := t
			waiting.deadline, waiting.held = c.b.since()+quotaWait, c.b.holdThrottled(user, size)
			return &waiting
		}
		t.unpaid = t.unpaid[1:]
	}
	return nil
}

// payQuotas reports whether a throttled send, the first that waits in the queue, may go on. It requires q.mu.
func (q *sendQueue) payQuotas(op *sendOp) bool {
	b, t := q.c.b, op.throttle
	now := b.since()
	for ; len(t.unpaid) > 0; t.unpaid, t.turn = t.unpaid[1:], (quota.Turn{}) {
		// The margin lets the retrier pass a send that has been charged before it expires.
		if wait := t.buckets.Advance(&t.turn, t.unpaid[0], t.cost(), t.deadline-now-10*store.RetryInterval); wait > 0 {
			t.buckets.RecordThrottle(t.unpaid[0], wait)
			q.c.markThrottled()
			return false
		}
		if command.Abandoned(q.c.ctx) {
			t.turn.Refund()
		}
	}
	if command.Abandoned(q.c.ctx) {
		op.until = 1 // it fails at the retrier's next check
		return false
	}
	q.endThrottle(op)
	op.until = max(op.until, now+b.cfg.Router.HoldTime()) // the wait for a primary begins now
	return true
}

// endThrottle requires q.mu, and a send with a throttle.
func (q *sendQueue) endThrottle(op *sendOp) {
	op.throttle.turn.Refund() // a send that has passed has no turn
	if op.throttle.held {
		q.c.b.releaseThrottled(op.User, op.throttle.size)
	}
	op.throttle = nil
}

// enterThrottled sets the deadline of a throttled send. One that may not hold its memory fails at the retrier's next check, and so do the
// throttled sends before it, because its memory is released only after their replies. It requires q.mu.
func (q *sendQueue) enterThrottled(op *sendOp) {
	if op.until = op.throttle.deadline; op.throttle.held {
		return
	}
	for earlier := q.first; earlier != nil; earlier = earlier.next {
		if earlier.throttle != nil {
			earlier.until = 1 // 0 would mean that there is no deadline
		}
	}
	q.watch()
}

// awaitTransactionQuota charges the messages of a transaction.
func (c *Conn) awaitTransactionQuota(user uint32, q *wire.CommitTransaction) error {
	buckets, size := c.iggyTenant(user).client(), 0
	for i := range q.Sends {
		size += len(q.Sends[i].Batch)
	}
	if size == 0 {
		return nil
	}
	return c.awaitHolding(user, buckets, quota.ProducerByteRate, size, size)
}

// chargeRefusedSend charges a send that is answered with a fatal error as any other request, so that a client that repeats it is slowed.
func (c *Conn) chargeRefusedSend(user uint32, code wire.ErrorCode, size int) {
	if code != wire.ErrTransientNotAccepted {
		_ = c.awaitHolding(user, c.iggyTenant(user).client(), quota.RequestPercentage, 1, size) // it fails in any case
	}
}

// awaitHolding is [Conn.AwaitQuota] for a request that holds size bytes of the requests account. It fails at once if they may not be held.
func (c *Conn) awaitHolding(user uint32, buckets *quota.Client, k quota.Key, n, size int) error {
	if buckets.TryCharge(k, n) {
		return nil
	}
	if k == quota.ProducerByteRate || size > smallRequest {
		if !c.b.holdThrottled(user, size) {
			return &QuotaError{k, buckets.Debt(k)}
		}
		defer c.b.releaseThrottled(user, size)
	}
	return c.AwaitQuota(c.ctx, buckets, k, n)
}

// heldSends bounds the part of the requests account that throttled sends hold, because all producers need that account.
type heldSends struct {
	mu     sync.Mutex
	total  int64
	byUser map[uint32]int64
}

// holdThrottled reports whether a send may wait. All users together get a quarter of the account, and each at most as much as stays free.
func (b *Broker) holdThrottled(user uint32, size int) bool {
	h, n := &b.quotas.sends, int64(size)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byUser[user]+n > b.cfg.Memory[memory.Requests].Size/4-h.total-n {
		return false
	}
	if h.byUser == nil {
		h.byUser = map[uint32]int64{}
	}
	h.total += n
	h.byUser[user] += n
	return true
}

func (b *Broker) releaseThrottled(user uint32, size int) {
	h := &b.quotas.sends
	h.mu.Lock()
	defer h.mu.Unlock()
	h.total -= int64(size)
	if h.byUser[user] -= int64(size); h.byUser[user] == 0 {
		delete(h.byUser, user)
	}
}
