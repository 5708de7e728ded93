package broker

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// Peer is a new connection as its gateway describes it.
type Peer struct {
	Transport wire.Transport
	Address   netip.AddrPort
	// MaxFrame is the transport's own frame limit, which is at most the node's; 0 = it has none.
	MaxFrame int
	// Switched is set if a Kafka listener has authenticated the client.
	Switched *Switched

	// Cork(true) says that the call under way will return without waiting for anything: until then answers may be
	// buffered, so that the goroutine that called writes them, which saves waking another one. Cork(false) takes it back. It is
	// called during calls only. Nil = nothing is buffered.
	Cork func(on bool)
	// Arrival returns when the request of the call under way was read, and how long it had spent in socket buffers while earlier ones had
	// to wait. It must not read a clock. May be nil.
	Arrival func() (at time.Time, age time.Duration)
	// Evicted says that the session is over without a request having asked for anything. It must not block. May be nil.
	Evicted func(client wire.U128, reason wire.EvictionReason)
	// Panicked reports a panic in a detached or parked request, on that request's goroutine. The request will never be answered, so the
	// gateway has to close the connection. Nil = a fetch is answered with an error, and other panics are not recovered.
	Panicked func(value any)
	// Left reports whether the client has stopped waiting for answers. A change that has had to wait then does not start. It is called from
	// any goroutine, and must not block. May be nil.
	Left func() bool
	// Busy reports whether a request has been read and not answered. It is called from any goroutine, and must not block. A gateway that
	// serves clients with [StickyRoutes] must set it, and Evicted.
	Busy func() bool
}

// Gateways receive results in these types.
type (
	// Answer receives the outcome of a request that passes through a log.
	Answer = store.Answer
	// Outcome is the result of such a request.
	Outcome = store.Outcome
	// Polled is the result of a poll.
	Polled = store.Polled
)

// binding is the identity that a login gives a connection. It is immutable.
type binding struct {
	client  wire.U128
	session uint64 // 0 for a sessionless client
	user    uint32
	login   Identity  // how the user was authenticated
	leased  bool      // the session outlives the connection
	pins    wire.Pins // only in the copy for one request
	forced  bool      // likewise
}

func (b *binding) origin() store.Origin {
	return store.Origin{Client: b.client, User: b.user, Session: b.session}
}

// Conn is one client connection. Except for Bound, Authenticate and Close, its methods are called from one goroutine at a time, which also
// owns the fields that have no comment. A login that races with Close may leave a session, which ClearIdentity ends. A method that returns
// an error has not used its Answer, and never will.
//
// A call may block: on the password hash of a login, on a commit, or on a full partition queue. This delays only its own connection
// (backpressure). See [Detached] for requests that wait for a partition or another node.
type Conn struct {
	Routes   Routes
	Detached Detached

	b      *Broker
	id     uint32
	peer   Peer
	ctx    context.Context // ends with the connection
	cancel context.CancelFunc
	auth   authenticator
	audit  auditor
	budget *store.Budget
	// loginEnded is that of [KafkaConn.OnLoginEnd]. Without it, the connection is logged out, and may log in again.
	loginEnded func()
	// forwarded is set if the client may reach no other address than the one that it has dialed. A leased session keeps the value of its
	// login on all connections, because its client keeps the replica IDs of its first roster.
	forwarded atomic.Bool

	bound      atomic.Pointer[binding] // nil = not logged in; also cleared by the watch
	rosterRead atomic.Pointer[binding] // the login under which the roster was last read
	watermark  atomic.Uint64           // highest metadata position that was reported here
	seen       atomic.Int64            // ns since the broker's start of the last request
	parked     parkedSet               // under parking.mu
	lease      leaseLink
	info       clientInfo
	verdicts   acl.Cache
	quotas     connQuotas

	epoch        uint64 // session epoch at which the binding was last found to stand
	attached     *wire.Attachment
	pins         wire.Pins   // of the request in progress; see Pinned
	forced       bool        // likewise
	routing      atomic.Bool // a routing link: it declared that, or attached a session
	extended     atomic.Bool // it has queried the capabilities, so it is not an Iggy client
	decompresses atomic.Bool // asked for compressed batches in poll replies
	pipelined    bool        // asked for the send barrier
	queues       map[group.ID]*sendQueue
	numbers      *numbers // of the binding's client
	quiet        quiet
	linkChecks   linkChecks
}

// ID of the connection, as the client list has it.
func (c *Conn) ID() uint32 { return c.id }

// BeginRequest is called for each request. It records that the client is alive, and returns the time for ObserveLatency.
func (c *Conn) BeginRequest() time.Duration {
	now := c.b.since()
	c.seen.Store(int64(now))
	c.b.leases.renew(c)
	c.quiet.endDelay()
	return now
}

// Bound reports whether the connection is logged in.
func (c *Conn) Bound() bool { return c.bound.Load() != nil }

// CheckSession returns an error if the session has ended, so that no request can be served.
func (c *Conn) CheckSession() error {
	_, err := c.session()
	return err
}

// session is what a request is made under.
func (c *Conn) session() (*binding, error) {
	bound := c.bound.Load()
	if bound == nil {
		return nil, wire.ErrUnauthenticated
	}
	if err := c.b.checkSession(bound, &c.epoch); err != nil {
		if c.unbind(bound) {
			c.b.logoutIfEnded(bound)
		}
		return nil, err
	}
	return bound, nil
}

// checkSession returns an eviction if a session is over: its login has ended, it has left the table, or its client id was registered again.
// checked caches the session epoch of the last successful lookup.
func (b *Broker) checkSession(bound *binding, checked *uint64) error {
	if b.ended(bound) {
		return evicted(wire.EvictNoSession)
	}
	epoch := b.cfg.Metadata.SessionEpoch()
	if bound.session == 0 || epoch == *checked || b.position() < bound.session {
		return nil // sessionless, nothing has changed, or this node does not know of the session yet
	}
	if reason := b.lookUp(bound); reason != 0 {
		return evicted(reason)
	}
	*checked = epoch
	return nil
}

// logoutIfEnded removes a session from the table if its login has ended.
func (b *Broker) logoutIfEnded(bound *binding) {
	if bound.session != 0 && b.ended(bound) {
		b.logoutLater(bound)
	}
}

// lookUp returns why the table no longer has the session of a binding, or 0.
func (b *Broker) lookUp(bound *binding) wire.EvictionReason {
	s, ok := b.cfg.Metadata.Session(bound.client)
	switch {
	case !ok:
		return wire.EvictNoSession
	case s.ID > bound.session:
		return wire.EvictSessionTooLow
	}
	return 0
}

// bind ties the connection to a session.
func (c *Conn) bind(n *binding) {
	c.attached = nil
	c.routing.Store(false)
	c.pipelined = false
	c.queues = nil
	c.linkChecks = linkChecks{}
	c.Routes.expected = expectation{}
	if c.numbers.client != n.client { // a client that logs in again may repeat numbers that it has used here
		c.numbers = &numbers{client: n.client}
	}
	c.epoch = 0
	c.bound.Store(n)
}

// unbind ends the binding, once.
func (c *Conn) unbind(bound *binding) bool {
	c.attached = nil
	return c.bound.CompareAndSwap(bound, nil)
}

// EvictionTarget returns the client that must be notified, after its last reply, that its session ends here because the node is stopping or
// stranded. tell is false if the client is not logged in, if it knows the extension and so needs only the closed connection, or if it would
// retry a write of unknown outcome in its next session, where the write would not be deduplicated.
func (c *Conn) EvictionTarget() (client wire.U128, tell bool) {
	bound := c.bound.Load()
	if bound == nil || c.extended.Load() || c.numbers.inDoubt() {
		return wire.U128{}, false
	}
	return bound.client, true
}

// Close ends the connection's session, unless that is leased. Requests in flight are still answered.
func (c *Conn) Close() {
	c.cancel()
	c.Release()
	c.b.disconnect(c)
	c.b.leases.link(c, wire.U128{})
	c.b.leases.endIfAbandoned(c.bound.Load())
	c.ClearIdentity()
}

// evictMember ends the session of a member that is silent or has lost its permissions. Any goroutine may call it.
func (c *Conn) evictMember(bound *binding) {
	if !c.bound.CompareAndSwap(bound, nil) {
		return
	}
	c.b.logoutLater(bound)
	if c.peer.Evicted != nil {
		c.peer.Evicted(bound.client, wire.EvictStaleClient)
	}
}

// Position returns what replies report to the client: its session, and the metadata position that is applied before its next requests. Both
// are 0 before the login. It may be called from any goroutine.
func (c *Conn) Position() (session, position uint64) {
	bound := c.bound.Load()
	if bound == nil {
		return 0, 0
	}
	position = max(c.b.position(), bound.session)
	c.raise(position)
	return bound.session, position
}

// raise remembers a metadata position that the client is told.
func (c *Conn) raise(position uint64) {
	for {
		w := c.watermark.Load()
		if position <= w || c.watermark.CompareAndSwap(w, position) {
			return
		}
	}
}

// caughtUp waits until this node has applied what the connection was told.
func (c *Conn) caughtUp(position uint64) bool {
	return c.b.position() >= position || !c.b.Standing().CutOff() && c.b.cfg.Store.AwaitMetadata(c.ctx, position)
}
