package broker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// resetPace is how often a node looks for lost nodes, once it has had a client with [StickyRoutes].
	resetPace = 100 * time.Millisecond
	// resetSilence is how long a connection must have been unused before it is dropped to deliver a reset.
	resetSilence = 200 * time.Millisecond
)

// routeResets makes the clients with [StickyRoutes] discard their routes to a lost node.
//
// Such a client discards all routes below the highest metadata position that it has been told. So a node that loses another commits an
// entry, whose position is the floor: every route that it has given to the lost node is below it, and it gives no further one. The floor
// can travel only in the reply to a bind, a lookup or a heartbeat. A client that waits for the lost node sends nothing but a heartbeat
// every 5 s. Its unused connections are therefore dropped, and it binds them again sooner than that.
type routeResets struct {
	b     *Broker
	start sync.Once
	floor atomic.Uint64
}

// resetState is a connection's part in the resets.
type resetState struct {
	told    atomic.Uint64 // a metadata position that the client is known to have reached
	dropped atomic.Bool   // the client reads no further reply, so nothing may be executed for it
}

// run returns when the broker closes. Nodes that were lost before it began count as lost now.
func (s *routeResets) run() {
	peers := s.b.cfg.Peers
	lost := func(node uint64) bool { return !peers.Node(node).Callable() }
	present := peers.Others()
	var behind []*Conn
	for clock.Sleep(s.b.ctx, resetPace) {
		remaining := slices.DeleteFunc(slices.Clone(peers.Others()), lost)
		if slices.ContainsFunc(present, func(node uint64) bool { return !slices.Contains(remaining, node) }) {
			if !s.raiseFloor() {
				continue
			}
			behind = s.b.connections()
		}
		present = remaining
		behind = slices.DeleteFunc(behind, s.deliver)
	}
}

// raiseFloor commits an entry that changes nothing, and reports whether that has succeeded.
func (s *routeResets) raiseFloor() bool {
	b := s.b
	lead := b.meta.Leadership()
	if lead.Leader == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(b.ctx, followWait)
	defer cancel()
	nothing := metadata.ExpireSessions{Term: lead.Term}
	res := b.cfg.Router.Commit(ctx, &metadata.Command{Operation: metadata.OpExpireSessions, Body: nothing.Append(nil)})
	if res.Err != nil {
		return false
	}
	s.floor.Store(res.Index)
	return true
}

// deliver drops a connection whose client lacks the floor, if nothing is in flight on it. It returns false if it must be called again.
func (s *routeResets) deliver(c *Conn) (done bool) {
	bound := c.bound.Load()
	reset := &c.Routes.reset
	if !c.Routes.takesResets() || bound == nil || c.ctx.Err() != nil || reset.told.Load() >= s.floor.Load() {
		return true
	}
	if s.b.since()-time.Duration(c.seen.Load()) < resetSilence || c.peer.Busy() {
		return false
	}
	reset.dropped.Store(true)
	if c.peer.Busy() { // a request has arrived meanwhile, and may have missed the mark
		reset.dropped.Store(false)
		return false
	}
	c.peer.Evicted(bound.client, wire.EvictStaleClient) // the client keeps its session
	return true
}

// Floor returns the metadata position below which the client must discard its routes, or 0. The caller puts it into the reply to a bind
// or a lookup. It may be called from any goroutine.
func (r *Routes) Floor() uint64 {
	if !r.takesResets() {
		return 0
	}
	floor := r.c.b.resets.floor.Load()
	r.reset.told.Store(floor)
	return floor
}

// Ping is Floor for a ping, whose client has reached the position known.
//
// The client accepts a floor in the reply to a heartbeat, but fails a ping of the application that gets one. The two look alike, but the
// application's go only to the node that the client takes for the metadata leader. So the leader tells no floor, and the other nodes
// refuse pings while they have none to tell. A heartbeat ignores that. A ping of the application finds the leader, and is repeated there.
func (r *Routes) Ping(known uint64) (floor uint64, err error) {
	bound := r.c.bound.Load()
	if !r.takesResets() || bound == nil {
		return 0, nil
	}
	b := r.c.b
	behind := known < b.resets.floor.Load()
	if !behind {
		r.reset.told.Store(known)
	}
	switch {
	case b.meta.Leadership().Elected:
		return 0, nil
	case behind:
		return r.Floor(), nil
	case r.reaches(b.Standing().UsableLeader(), bound.client):
		return 0, command.ErrNotPrimary
	}
	return 0, nil
}

// takesResets excludes a forwarded client, whose routes all name the node that it is connected to.
func (r *Routes) takesResets() bool { return r.use() == StickyRoutes && !r.c.forwarded.Load() }
