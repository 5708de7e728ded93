package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Routes serves a client that has a link to each node, looks up a route for each partition, and names the partition's incarnation in its
// requests. Its methods run on the connection's goroutine, unless they say otherwise.
//
// Some clients open their further links only after a random pause, and a request whose route names a node without a link waits for it.
// Until such a session has a link to the primary, this node names itself as a proxy and forwards.
type Routes struct {
	c        *Conn
	expected expectation
	usage    atomic.Uint32 // a RouteUse
	reset    resetState

	mu      sync.Mutex
	links   map[uint64]linkState     // by node
	proxied map[uint64]time.Duration // by the primary's node: when the last proxy route expires, since the broker's start
}

// RouteUse is how a client treats routes.
type RouteUse uint32

const (
	// PrimaryRoutes is for a client that opens a link as soon as a route names it. Every route names the primary.
	PrimaryRoutes RouteUse = iota
	// SingleUseRoutes is for a client that uses a route below its metadata position once. It gets proxy routes of that kind, so its next
	// lookup can name the primary, and no request has to be refused.
	SingleUseRoutes
	// StickyRoutes is for a client that keeps a route until a request is refused, even if it has no link to that node. It gets proxy routes
	// that it caches, and [routeResets].
	StickyRoutes
)

// expectation is the context that a request names. The zero value, for clients that name none, accepts every partition.
type expectation struct {
	command.Context

	given bool
}

// check refuses a request that was made for another incarnation of the partition.
func (e expectation) check(part store.Key) error {
	if e.given && e.Incarnation != part.Created {
		return command.ErrStaleIncarnation
	}
	return nil
}

// checkConsumer is check that also refuses a request made for another ownership of the partition. The primary checks that again.
func (e expectation) checkConsumer(c *store.Consumer) error {
	if err := e.check(c.Key); err != nil || e.OwnerGeneration == 0 || e.OwnerGeneration == c.Generation() {
		return err
	}
	return wire.ErrConsumerGroupPartitionNotOwned
}

// origin returns the origin of a request with this expectation.
func (e expectation) origin(bound *binding) store.Origin {
	from := bound.origin()
	from.OwnerGeneration = e.OwnerGeneration
	return from
}

// linkState is what another node last said about the session's link to it.
type linkState struct {
	client wire.U128
	linked bool
	until  time.Duration // since the broker's start
}

const (
	// linkStateAge is how long a linkState is trusted.
	linkStateAge = 100 * time.Millisecond
	// linkQueryWait bounds the question to another node, which delays the connection's requests.
	linkQueryWait = 25 * time.Millisecond
	// proxyRouteAge is how long requests are forwarded after a proxy route was given, even if the link to the primary has opened since.
	proxyRouteAge = time.Second
	// maxViewAdvance keeps a view within its 32 bits.
	maxViewAdvance = 1 << 30
)

// SetUse is called after each login and bind.
func (r *Routes) SetUse(use RouteUse) {
	r.usage.Store(uint32(use))
	r.reset.dropped.Store(false)
	if use == StickyRoutes {
		resets := &r.c.b.resets
		resets.start.Do(func() { r.c.b.spawn(resets.run) })
	}
}

func (r *Routes) use() RouteUse { return RouteUse(r.usage.Load()) }

// Expect sets the context of the next request, and waits until this node has applied the metadata that it refers to.
func (r *Routes) Expect(want command.Context) error {
	c := r.c
	if !r.expected.given {
		c.extended.Store(true) // such a client never reuses a request number
	}
	r.expected = expectation{want, true}
	if r.reset.dropped.Load() || !c.caughtUp(want.MetadataPosition) {
		return wire.ErrTransientNotAccepted
	}
	if want.Incarnation > c.b.position() { // either this node lags, or no such partition was ever created
		ctx, cancel := context.WithTimeout(c.ctx, store.SyncWait)
		defer cancel()
		if !c.b.cfg.Store.SyncMetadata(ctx) {
			return wire.ErrTransientNotAccepted
		}
	}
	return nil
}

// ExpectOnce is Expect for the one request that f makes, on a connection whose other requests may name no context.
func (r *Routes) ExpectOnce(want command.Context, f func() error) error {
	extended := r.c.extended.Load()
	defer func() {
		r.expected = expectation{}
		r.c.extended.Store(extended)
	}()
	if err := r.Expect(want); err != nil {
		return err
	}
	return f()
}

// Lookup returns the route of a partition. If the error is [ErrDetached], done gets the result instead, and may block.
func (r *Routes) Lookup(q command.GetRoute, done func(command.Route, error)) (found command.Route, err error) {
	c, b, known := r.c, r.c.b, r.expected.MetadataPosition
	bound, err := c.session()
	if err != nil {
		return found, err
	}
	position := b.position()                                    // before the catalog, which is then at least as new
	by := c.caller(admitStale(bound), b.cfg.Metadata.Catalog()) // the primary admits the requests that follow
	t, part, err := by.resolvePartition(metadata.ActionRoute, q.Stream, q.Topic, q.Partition)
	if err != nil {
		return found, err
	}
	partial := command.Route{Incarnation: part.Created, MetadataPosition: position, Partitions: uint32(len(t.Partitions))}
	if !part.Available() && c.Detached.start(func() { done(r.complete(partial, part, bound, known)) }) {
		return found, ErrDetached
	}
	return r.complete(partial, part, bound, known)
}

// complete adds the node and the view to a route, on any goroutine. known is the client's metadata position.
func (r *Routes) complete(found command.Route, part *route.Partition, bound *binding, known uint64) (command.Route, error) {
	c, b := r.c, r.c.b
	if !part.AwaitStart(c.ctx, partitionWait) {
		return command.Route{}, wire.ErrTransientNotAccepted
	}
	l, self := part.AwaitLeader(c.ctx, partitionWait), b.cfg.Peers.Self()
	if part.Sole() {
		l.Leader = self
	}
	found.View = uint32(2*(l.Term+r.viewAdvance(found, bound)) + 1) // each term has two views, so that its primary supersedes its proxies
	switch proxies := r.use() != PrimaryRoutes && c.forwards() && !c.forwarded.Load(); {
	case c.forwarded.Load() && l.Leader != 0:
		found.Replica = soleReplica
	case l.Leader == self, l.Leader != 0 && b.cfg.Peers.Node(l.Leader).Callable() && (!proxies || r.reaches(l.Leader, bound.client)):
		found.Replica = uint8(l.Leader - 1)
	case !proxies, l.Leader == 0 && b.meta.Leadership().Leader == 0: // without any leader, this node may be cut off
		return command.Route{}, wire.ErrTransientNotAccepted
	case part.QuorumLost(): // held requests would only use up the link's limit of requests in flight
		return command.Route{}, wire.ErrTransientNotAccepted
	default:
		found.View, found.Replica = found.View-1, uint8(self-1)
		if r.use() == SingleUseRoutes {
			found.MetadataPosition = max(known, 1) - 1
		}
		r.becomeProxy(l.Leader)
	}
	return found, nil
}

// viewAdvance is added to the term in a view. A client accepts another node for a partition only with a higher view. After a reset, any
// node must be able to become its proxy, also within a term, so the view rises with the metadata position.
func (r *Routes) viewAdvance(found command.Route, bound *binding) uint64 {
	if r.use() != StickyRoutes || !r.c.b.cfg.Metadata.Catalog().Supports(metadata.RisingViews) {
		return 0
	}
	return min(max(found.MetadataPosition, bound.session)-bound.session, maxViewAdvance)
}

func (r *Routes) becomeProxy(primary uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.proxied == nil {
		r.proxied = map[uint64]time.Duration{}
	}
	r.proxied[primary] = r.c.b.since() + proxyRouteAge
}

func (r *Routes) isProxy(primary uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.c.b.since() < r.proxied[primary]
}

// admit refuses a request for another incarnation of the partition, or one that the client should send to the primary itself.
func (r *Routes) admit(expected expectation, part *route.Partition, client wire.U128) error {
	if err := expected.check(part.Key); err != nil || !expected.given || !r.redirects(part, client) {
		return err
	}
	return command.ErrNotPrimary
}

// redirects reports whether the client should be told that this node is not the primary. Otherwise its request is served or forwarded.
// It may be called from any goroutine, and only for a client that names a context in its requests.
func (r *Routes) redirects(part *route.Partition, client wire.U128) bool {
	if r.c.peer.Transport == wire.TransportHTTP || !part.Follows() {
		return false
	}
	primary := part.Leader().Leader
	return !r.isProxy(primary) && r.reaches(primary, client)
}

// reaches reports whether the client is to send to another node itself: it has a link to it, or nothing is forwarded.
func (r *Routes) reaches(node uint64, client wire.U128) bool {
	b := r.c.b
	switch {
	case node == 0 || node == b.cfg.Peers.Self() || r.c.forwarded.Load():
		return false
	case !r.c.forwards():
		return true
	}
	r.mu.Lock()
	state := r.links[node]
	r.mu.Unlock()
	if state.client != client || b.since() >= state.until {
		linked := b.cfg.Peers.Node(node).Responds() && r.askForLink(node, client) == nil
		state = linkState{client, linked, b.since() + linkStateAge}
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.links == nil {
			r.links = map[uint64]linkState{}
		}
		r.links[node] = state
	}
	return state.linked
}

func (r *Routes) askForLink(node uint64, client wire.U128) error {
	ctx, cancel := context.WithTimeout(r.c.ctx, linkQueryWait)
	defer cancel()
	_, err := hasLinkCall.Call(ctx, r.c.b.cfg.Router, node, client)
	return err
}

// hasLinkCall fails with [wire.ErrResourceNotFound] if a node has no link of a client id; see [Broker.HasLink].
var hasLinkCall = route.NodeCall[wire.U128, route.None]{
	Code: cluster.CodeHasLink, Effect: command.Read, Bare: true, Reply: route.Empty,
	Request: func(c *route.Coder, client *wire.U128) { route.InHeader(c, &c.Header.Client, client) },
}

func (b *Broker) serveHasLink(_ context.Context, client wire.U128) (route.None, error) {
	if !b.HasLink(client) {
		return route.None{}, wire.ErrResourceNotFound
	}
	return route.None{}, nil
}
