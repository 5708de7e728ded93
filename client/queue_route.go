package client

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Every node serves every request of a queue, so routing only saves hops. A request uses a primary's read link if that is ready, and makes
// one attempt there. In any other case it goes over the session, which does all retries and reports all errors.

// How long a queue stays on the session after a routed request has failed. Silence costs a second each time, so it is risked less often.
const (
	rerouteAfterFailure = time.Second
	rerouteAfterSilence = 30 * time.Second
)

// queuePrimaries is a wire.QueuePrimaries in terms of the topology. It is immutable.
type queuePrimaries struct {
	id          uint64
	nodes       []*node
	byPartition map[uint32]*node
	need        uint64 // see route.need
}

// queueRoutes is what a Queue knows of its primaries. The route table cannot tell that: it learns of a move from a refusal, and a node
// forwards a queue's requests instead.
type queueRoutes struct {
	primaries atomic.Pointer[queuePrimaries] // nil = unknown
	resumeAt  atomic.Pointer[time.Time]      // of routing, after a failure
	turn      atomic.Uint32                  // of Receive
}

// receiveTarget is where a receive goes. The zero value is the session.
type receiveTarget struct {
	primaries *queuePrimaries
	node      *node
	routing   wire.ReceiveRouting
}

// link returns nil, and connects in the background, unless the node has a link that is ready.
func (p *queuePrimaries) link(n *node) *link {
	if n == nil {
		return nil
	}
	l, _, _ := n.slots[classRead].current(p.need)
	return l
}

// connected returns the primaries if all have a link. Each prefers its own partitions, so leaving one out would starve those of that node.
func (r *queueRoutes) connected() *queuePrimaries {
	p := r.primaries.Load()
	if p == nil {
		return nil
	}
	ready := p
	for _, n := range p.nodes {
		if p.link(n) == nil {
			ready = nil
		}
	}
	return ready
}

// nextTarget returns the primaries in rotation.
func (r *queueRoutes) nextTarget() receiveTarget {
	p := r.connected()
	if p == nil {
		return receiveTarget{}
	}
	return receiveTarget{p, p.nodes[r.turn.Add(1)%uint32(len(p.nodes))], wire.ReceiveInTurn}
}

func (r *queueRoutes) suspend(p *queuePrimaries, d time.Duration) {
	if r.primaries.CompareAndSwap(p, nil) {
		r.resumeAt.Store(new(time.Now().Add(d)))
	}
}

func (q *Queue) wantsPrimaries() bool {
	resumeAt := q.routes.resumeAt.Load()
	return q.c.router.on.Load() && (resumeAt == nil || !time.Now().Before(*resumeAt))
}

// learnPrimaries takes the list from a reply on the session, which may be nil. It is ignored if its links would crowd the pool, because a
// link that is closed during a delivery leaves the messages locked.
func (q *Queue) learnPrimaries(list *wire.QueuePrimaries) {
	if list == nil || len(list.Nodes) == 0 || len(list.Nodes)*int(classes) > q.c.o.MaxLinks || !q.wantsPrimaries() {
		return
	}
	p, known := &queuePrimaries{id: list.ID, byPartition: map[uint32]*node{}, need: q.c.session.watermark.Load()}, q.c.router.topology.all()
	for _, primary := range list.Nodes {
		at := slices.IndexFunc(known, func(n *node) bool { return n.name == primary.Name })
		if at < 0 {
			q.c.router.refresh()
			return
		}
		p.nodes = append(p.nodes, known[at])
		for _, partition := range primary.Partitions {
			p.byPartition[partition] = known[at]
		}
	}
	q.routes.primaries.Store(p)
}

// receiveOnPrimary returns nil if the request must go over the session.
func (q *Queue) receiveOnPrimary(ctx context.Context, to receiveTarget, count uint32, end time.Time) *wire.Deliveries {
	l := to.primaries.link(to.node)
	if l == nil || to.primaries != q.routes.primaries.Load() {
		return nil
	}
	defer to.node.receives.Add(-1)
	req := &wire.ReceiveMessages{QueueRef: q.ref, Count: count, Routing: to.routing, PrimariesID: to.primaries.id}
	request := q.receiveCall(req, time.Until(end), to.node.receives.Add(1))
	return q.exchangeOn(ctx, to.primaries, l, request)
}

// returnLate unlocks the messages of a receive that was given up. The call ends at the latest with its link.
func (q *Queue) returnLate(s *syncCall) {
	<-s.answered
	if reply := decodeDeliveries(s, s.err); reply != nil {
		deliveries, _ := deliveriesOf(reply)
		q.acknowledge(q.c.ctx, returnAll(deliveries)) // otherwise their locks expire
	}
}

// acknowledgeOnPrimary returns nil if the request must go over the session, as one for several primaries does.
func (q *Queue) acknowledgeOnPrimary(ctx context.Context, acks []wire.Acknowledgement, request call) *wire.Deliveries {
	p, partition := q.routes.primaries.Load(), acks[0].Receipt.Partition
	if p == nil {
		return nil
	}
	n := p.byPartition[partition]
	l := p.link(n)
	if l == nil || slices.ContainsFunc(acks, func(a wire.Acknowledgement) bool { return p.byPartition[a.Receipt.Partition] != n }) {
		return nil
	}
	// A primary that is cut off from its cluster answers pings and holds the request. The route finds out that another node leads.
	rt := q.c.router.routes.get(routeKey{stream: q.ref.Stream, topic: q.ref.Topic, partition: partition}, q.ref.Stream, q.ref.Topic)
	if request.read.route = rt; rt.at.Load() != n {
		rt.update(func(k *routeCore, now time.Time) { k.hint(n, sourceCoordinator, now, now) })
	}
	reply := q.exchangeOn(ctx, p, l, request)
	if reply != nil && slices.ContainsFunc(reply.Failed, func(f wire.FailedAck) bool { return isTransient(f.Refusal.Code) }) {
		q.routes.suspend(p, rerouteAfterFailure)
	}
	return reply
}

// exchangeOn makes one attempt on a data link. If that fails, it suspends routing and returns nil.
func (q *Queue) exchangeOn(ctx context.Context, p *queuePrimaries, l *link, request call) *wire.Deliveries {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	request.pins, request.read.abandon, request.read.anyNode = pinsOf(ctx), abandon, true
	reply := decodeDeliveries(l.roundTrip(ctx, request))
	switch {
	case reply != nil:
	case l.unresponsive():
		q.routes.suspend(p, rerouteAfterSilence)
	default:
		q.routes.suspend(p, rerouteAfterFailure)
	}
	return reply
}

// decodeDeliveries returns nil for any failure or refusal.
func decodeDeliveries(got *syncCall, err error) *wire.Deliveries {
	if err != nil {
		return nil
	}
	reply := new(wire.Deliveries)
	if payload, err := got.reply.Payload(got.body); err != nil || reply.Decode(payload) != nil || reply.Refusal.Code != 0 {
		return nil
	}
	return reply
}
