package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/wire"
)

var errBehind = errors.New("the node's metadata may be older than the session's")

// verify looks the route up because a request to n is overdue, and calls moved if another node leads by now. It does not wait.
func (rt *route) verify(n *node, moved func()) {
	rt.r.c.run(func() {
		if at := rt.at.Load(); (at == n || at == nil) && rt.verifying.CompareAndSwap(false, true) {
			rt.lookup(n)
			rt.verifying.Store(false)
		}
		if at := rt.at.Load(); at != nil && at != n {
			moved()
		}
	})
}

// troubled reports whether the last lookup did not help, or the primary cannot be reached.
func (rt *route) troubled() bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.core.escalated || rt.core.node != nil && rt.core.node.down()
}

// lookup asks one node, other than silent if that is set. It waits for at most hedgeAfter; a later answer still counts.
//
// Repeated lookups have a bound and links of their own. Partitions without a primary cause them without end.
func (rt *route) lookup(silent *node) {
	r, repeated := rt.r, rt.troubled()
	bound := r.lookups
	if repeated {
		bound = r.repeatedLookups
	}
	select {
	case bound <- struct{}{}:
		defer func() { <-bound }()
	case <-r.c.ctx.Done():
		return
	}
	l := rt.chooseSource(repeated, silent)
	if l == nil {
		_, _, fault := r.c.session.current()
		rt.update(func(k *routeCore, now time.Time) {
			k.fails = max(k.fails, 1)
			k.failed(now)
			if rejectsLogin(fault) { // waiting would not help
				k.fault, k.faultAt = fault, now
			}
		})
		return
	}
	answered := make(chan struct{})
	r.c.run(func() {
		defer close(answered)
		rt.consult(l)
		rt.mu.Lock()
		defer rt.mu.Unlock()
		rt.asking = slices.DeleteFunc(rt.asking, func(other *link) bool { return other == l })
	})
	hedge := time.NewTimer(hedgeAfter)
	defer hedge.Stop()
	select {
	case <-answered:
	case <-hedge.C:
		rt.update(func(k *routeCore, _ time.Time) { k.escalated = true })
	case <-r.c.ctx.Done():
	}
}

// chooseSource returns the link to ask and adds it to rt.asking, or returns nil. A first lookup goes over the session, and repeated
// ones to the advisers in turn. Without advisers, the session takes turns with the data links.
func (rt *route) chooseSource(repeated bool, silent *node) *link {
	r, except := rt.r, ""
	if silent != nil {
		except = silent.name
	}
	session := r.coordinator()
	responsive := session != nil && !session.stalled() && (silent == nil || session.caps.node != except)
	links := []*link{session}
	if repeated || !responsive {
		if links = r.advisers(r.c.ctx, except); len(links) == 0 {
			links = rt.fallbackLinks(silent, session, responsive)
		}
	}
	rt.mu.Lock()
	defer rt.mu.Unlock()
	for range links {
		rt.turn++
		if l := links[rt.turn%uint(len(links))]; !slices.Contains(rt.asking, l) {
			rt.asking = append(rt.asking, l)
			return l
		}
	}
	return nil
}

// fallbackLinks returns one link per node for when no adviser responds: its lookup link if that is open, else one that has other work.
// A write link that may have a barrier for this partition is left out, since a lookup would lift it.
func (rt *route) fallbackLinks(silent *node, session *link, responsive bool) (links []*link) {
	rt.mu.Lock()
	barred := [...]*node{rt.core.node, rt.core.refusedBy}
	rt.mu.Unlock()
	for _, n := range rt.r.topology.rotated() {
		lookup, read, write := n.slots[classLookup].peek(), n.slots[classRead].peek(), n.slots[classWrite].peek()
		switch {
		case n == silent:
		case lookup != nil:
			links = append(links, lookup)
		case responsive && n.name == session.caps.node:
			links = append(links, session)
		case read != nil && !read.stalled():
			links = append(links, read)
		case write != nil && !write.stalled() && !slices.Contains(barred[:], n):
			links = append(links, write)
		}
	}
	// An Apache Iggy server does not tell its name.
	if session != nil && (len(links) == 0 || responsive && !session.caps.whippet) {
		links = append(links, session)
	}
	return links
}

// consult asks on a link, and passes the answer to the core.
func (rt *route) consult(l *link) {
	asked, src := time.Now(), sourcePeer
	if l.node == nil {
		src = sourceCoordinator
	}
	n, err := rt.ask(l, src)
	doubt := false
	rt.update(func(k *routeCore, now time.Time) {
		switch code := codeOf(err); {
		case err == nil:
			doubt = k.hint(n, src, asked, now)
		case code != 0:
			k.refusedLookup(code, now)
		default:
			k.failed(now)
			k.escalated = !errors.Is(err, errBehind) // the session's node knows the topic
		}
	})
	switch classifyErr(err) {
	case reactRefresh:
		rt.r.c.topics.invalidate(rt.stream, rt.topic)
	case reactRetry:
		rt.r.c.session.suspect(rt.r.coordinator())
	}
	if !doubt {
		return
	}
	// The node that refused knows best. Its write link may have a barrier that must
	// not be lifted behind the lane's back; there the lane itself asks.
	l = n.slots[classRead].peek()
	if l == nil {
		if l = n.slots[classWrite].peek(); l == nil || l.caps.barrier {
			return
		}
	}
	if m, err := rt.ask(l, sourcePeer); err == nil {
		rt.update(func(k *routeCore, now time.Time) { k.hint(m, sourcePeer, now, now) })
	}
}

// ask asks a link for the primary. "Not found" of a peer that may not know the topic yet is errBehind.
func (rt *route) ask(l *link, src source) (n *node, err error) {
	start := time.Now()
	// No request waits this long. Until then the lookup is not repeated on this link, where the server may still have it queued.
	ctx, cancel := context.WithTimeout(rt.r.c.ctx, 2*rt.r.c.o.AttemptTimeout)
	defer cancel()
	stream, topic := rt.asked()
	var req wire.Request = routingQuery(stream, topic, rt.key.partition)
	at := rt.at.Load()
	forwarded := l.node == nil && at != nil && rt.r.bypasses(at)
	if forwarded { // 103 would lift the session's send barrier, and a later send could overtake one that was refused
		req = &wire.GetConsumerOffsetRouting{GetConsumerOffset: wire.GetConsumerOffset{
			Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(rt.key.partition),
		}}
	}
	lookup := readOf(req)
	if l.lockstep { // no heartbeat can pass it, so it has the deadline of one
		lookup.deadline = start.Add(min(l.o.RequestTimeout, l.o.AttemptTimeout))
	}
	got, err := l.roundTrip(ctx, lookup)
	var payload []byte
	if err == nil {
		payload, err = got.reply.Payload(got.body)
	}
	var route wire.Route
	if err == nil && route.Decode(payload) != nil {
		err = wire.ErrInvalidCommand // as good as a server without the command
	}
	rt.r.h.onLookup(src.String(), resultOf(err), time.Since(start))
	switch {
	case err == nil:
		return rt.r.topology.note(&route.Primary), nil
	case forwarded && errors.Is(err, wire.ErrUnauthorized): // 123 needs the permission to poll; forwarding works without a route
		return nil, errUseSession
	case classifyErr(err) == reactRefresh && src == sourcePeer && max(l.attachedPos.Load(), got.reply.Commit) < rt.need.Load():
		return nil, errBehind
	}
	return nil, err
}
