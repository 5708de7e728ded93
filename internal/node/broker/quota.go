package broker

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Quotas are enforced on the node that the client is connected to. Requests of other nodes never enter the broker, so they are not charged
// again. The gateways of Kafka and HTTP wait and charge before they read a request's body. Iggy's requests wait here: sends in their queue
// (quota_send.go), and polls off the connection's goroutine.

// quotaWait is how long a request of an Iggy or HTTP client waits for its quota before it fails.
const quotaWait = 5 * time.Second

// QuotaError refuses a request or a connection because of a quota. Nothing was executed.
type QuotaError struct {
	Key quota.Key
	// RetryAfter is the debt of the client's bucket; 0 for [quota.ConnectionsMax].
	RetryAfter time.Duration
}

func (e *QuotaError) Error() string { return fmt.Sprintf("quota %v exceeded", e.Key) }

// Unwrap returns the code that Iggy's clients get.
func (e *QuotaError) Unwrap() error { return wire.ErrTransientNotAccepted }

// OfConnection reports whether the connection is refused, and not only the request.
func (e *QuotaError) OfConnection() bool {
	return e.Key == quota.ConnectionsMax || e.Key == quota.ConnectionCreationRate
}

// nodeQuotas is a node's state of all quotas.
type nodeQuotas struct {
	limiter     *quota.Limiter
	connections connectionCounts
	sends       heldSends
}

func (q *nodeQuotas) init(b *Broker) {
	q.limiter = quota.NewLimiter(func() *quota.Set { return b.cfg.Metadata.Catalog().Quotas() }, b.since)
	q.connections.init()
}

// Throttled returns the time for which a quota has held this node's connections back, summed over them.
func (b *Broker) Throttled(k quota.Key) time.Duration { return b.quotas.limiter.Throttled(k) }

// Throttles returns the users that quotas are holding back on this node.
func (b *Broker) Throttles() []quota.Throttle { return b.quotas.limiter.Throttles() }

// connQuotas is a connection's state of its quotas.
type connQuotas struct {
	tenant  atomic.Pointer[tenant] // of the latest request
	counted countedConnection
}

// tenant is a user and a client id on one connection.
type tenant struct {
	user, clientID string
	buckets        *quota.Client
	// pollTurn is held by the throttled poll that waits or reads next. Replies are charged afterwards, so without it all polls of the
	// connection would pass at the moment when the debt is paid off.
	pollTurn chan struct{}
}

// tenantOf returns nil if no quota can apply to a user. A nil clientID stands for that of the connection's latest request.
func (c *Conn) tenantOf(user uint32, clientID []byte) *tenant {
	cat := c.b.cfg.Metadata.Catalog()
	if cat.Quotas() == nil || user == metadata.RootUser {
		return nil
	}
	if c.peer.Switched != nil {
		clientID = c.peer.Switched.clientID
	}
	u, t := cat.UserByID(user), c.quotas.tenant.Load()
	switch {
	case u == nil:
		return nil
	case t == nil || t.user != u.Name || clientID != nil && t.clientID != string(clientID):
		t = &tenant{user: u.Name, clientID: string(clientID), pollTurn: make(chan struct{}, 1)}
		t.buckets = c.b.quotas.limiter.Client(t.user, t.clientID)
		c.quotas.tenant.Store(t)
	}
	return t
}

func (t *tenant) client() *quota.Client {
	if t == nil {
		return nil
	}
	return t.buckets
}

// Quotas returns the buckets of a user of the connection; nil = it has no limits. It may be called from any goroutine.
func (c *Conn) Quotas(user uint32) *quota.Client { return c.tenantOf(user, nil).client() }

// HasQuotas reports whether the cluster has any quota.
func (b *Broker) HasQuotas() bool { return b.cfg.Metadata.Catalog().Quotas() != nil }

// Quotas returns the buckets for a request with a client id; nil = it has no limits.
func (k *KafkaConn) Quotas(clientID []byte) *quota.Client {
	if clientID == nil {
		clientID = []byte{}
	}
	return k.c.tenantOf(k.User(), clientID).client()
}

// AwaitQuota waits until a request of n tokens may pass, and charges it. The error is a [*QuotaError]. It may be called from any goroutine.
func (c *Conn) AwaitQuota(ctx context.Context, buckets *quota.Client, k quota.Key, n int) error {
	return c.awaitQuota(ctx, buckets, k, n, quotaWait, nil)
}

// awaitQuota gives up after a time, when the client has left, or when the optional abandoned returns true.
func (c *Conn) awaitQuota(
	ctx context.Context, buckets *quota.Client, k quota.Key, n int, within time.Duration, abandoned func() bool,
) error {
	if buckets.Await(ctx, k, n, within, func() bool {
		c.markThrottled()
		return (abandoned == nil || !abandoned()) && !command.Abandoned(c.ctx)
	}) {
		return nil
	}
	return &QuotaError{k, buckets.Debt(k)}
}

// markThrottled keeps a client from being evicted as silent. One that sends a request at a time cannot ping while it waits for a reply.
func (c *Conn) markThrottled() { c.seen.Store(int64(c.b.since())) }

// AwaitRequestQuota charges an Iggy request other than a send. It waits on the connection's goroutine (backpressure), usually for no longer
// than one request is worth. size is that of its body.
func (c *Conn) AwaitRequestQuota(op wire.Operation, number uint64, size int) error {
	bound := c.bound.Load()
	if bound == nil {
		return nil
	}
	err := c.awaitHolding(bound.user, c.Quotas(bound.user), quota.RequestPercentage, 1, size)
	if err != nil && op.Partition() {
		c.takeNumber(number)
		return c.numbers.tell(number, wire.ErrTransientNotAccepted, c.routing.Load())
	}
	return err
}

// iggyTenant is tenantOf for the byte rates, which the broker enforces only for Iggy's protocol.
func (c *Conn) iggyTenant(user uint32) *tenant {
	if c.peer.Transport == wire.TransportHTTP {
		return nil
	}
	return c.tenantOf(user, nil)
}

// countDelivered counts and charges the messages of a poll.
func (c *Conn) countDelivered(messages uint32, bytes int) {
	c.b.meters.delivered.add(c.id, messages, bytes)
	if bound := c.bound.Load(); bound != nil {
		c.iggyTenant(bound.user).client().Charge(quota.ConsumerByteRate, bytes)
	}
}

// consumerInDebt reports whether a poll would have to wait.
func (t *tenant) consumerInDebt() bool { return t.client().Debt(quota.ConsumerByteRate) > 0 }

// awaitPollTurn waits until a poll may read. Unless it fails, the caller calls release once the reply has been charged.
func (c *Conn) awaitPollTurn(ctx context.Context, t *tenant, within time.Duration, abandoned func() bool) (release func(), err error) {
	if !t.consumerInDebt() {
		return func() {}, nil
	}
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, time.Until(deadline)*9/10) // the rest is for the read
	}
	end, timer := time.Now().Add(within), time.NewTimer(within)
	defer timer.Stop()
	select {
	case t.pollTurn <- struct{}{}:
		if err = c.awaitQuota(ctx, t.buckets, quota.ConsumerByteRate, 0, time.Until(end), abandoned); err == nil {
			return func() { <-t.pollTurn }, nil
		}
		<-t.pollTurn
	case <-timer.C:
	case <-ctx.Done():
	}
	return nil, &QuotaError{quota.ConsumerByteRate, t.buckets.Debt(quota.ConsumerByteRate)}
}

// mutatedPartitions returns how many partitions a request creates or deletes if it succeeds.
func mutatedPartitions(cat *metadata.Catalog, q wire.Request) (n int) {
	switch q := q.(type) {
	case *wire.CreateTopic:
		return int(q.PartitionsCount)
	case kafkaCreation:
		return int(q.PartitionsCount)
	case *wire.CreatePartitions:
		return int(q.PartitionsCount)
	case *wire.DeletePartitions:
		return int(q.PartitionsCount)
	case *wire.DeleteTopic:
		if _, t := cat.Topic(q.Stream, q.Topic); t != nil {
			return len(t.Partitions)
		}
	case *wire.DeleteStream:
		if s := cat.Stream(q.Stream); s != nil {
			for t := range s.Topics() {
				n += len(t.Partitions)
			}
		}
	}
	return n
}

// mutation is the charge of a metadata change for [quota.ControllerMutationRate]. It is made once the change has succeeded.
type mutation struct {
	buckets    *quota.Client
	partitions int
}

func (c *Conn) mutationOf(user uint32, q wire.Request) (m mutation) {
	if buckets := c.Quotas(user); buckets.Limited(quota.ControllerMutationRate) {
		if n := mutatedPartitions(c.b.cfg.Metadata.Catalog(), q); n > 0 {
			m = mutation{buckets, n}
		}
	}
	return m
}

func (m mutation) inDebt() bool { return m.buckets.Debt(quota.ControllerMutationRate) > 0 }

func (m mutation) charge() { m.buckets.Charge(quota.ControllerMutationRate, m.partitions) }

// MutationsInDebt reports whether [quota.ControllerMutationRate] holds the user back.
func (a *Access) MutationsInDebt() bool {
	return mutation{buckets: a.c.Quotas(a.user)}.inDebt()
}

// await returns at once for a Kafka client, whose gateway applies the quota. The Go client is refused at once: it repeats the request
// until its deadline, which the server does not know, and keeps its connection afterwards.
func (m mutation) await(ctx context.Context, c *Conn) error {
	const key = quota.ControllerMutationRate
	switch debt, bound := m.buckets.Debt(key), c.bound.Load(); {
	case debt == 0, c.peer.Transport == wire.TransportKafka && c.peer.Switched == nil:
		return nil
	case c.Extended() && bound != nil && !bound.leased:
		m.buckets.RecordThrottle(key, min(debt, time.Second))
		return &QuotaError{key, debt}
	}
	return c.AwaitQuota(ctx, m.buckets, key, 0)
}

// commitThrottled commits a change once its quota allows, on a goroutine of its own.
func (c *Conn) commitThrottled(m mutation, cmd *metadata.Command, answer func(metadata.Result), to Answer) error {
	if !c.b.spawn(func() {
		if err := m.await(c.ctx, c); err != nil {
			to.Done(Outcome{Err: err, MayBlock: true})
		} else if !c.forwarding() && c.b.meta.Follows() || !c.commitLater(cmd, answer) {
			to.Done(Outcome{Err: wire.ErrTransientNotAccepted, MayBlock: true})
		}
	}) {
		return wire.ErrTransientNotAccepted
	}
	return nil
}
