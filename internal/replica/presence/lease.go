package presence

import (
	"slices"
	"sync/atomic"
	"time"
)

// Leases. An answer to a ping of a leader is a promise: the replica will neither vote for another nor ask for votes until
// Config.promiseTime has passed on its own clock since it answered, unless the leader itself tells it to (a transfer). A leader
// with promises of a quorum is the only one for as long, counted from when it sent the pings and with a tenth taken off for
// clocks that do not run equally fast. The promises are kept here, not by raft: raft forgets its leader on some messages.
//
// A promise of a group that sleeps is renewed by every ping of the leader's shard, until the replica says otherwise.
//
// A node that starts does not know what it promised before, and keeps quiet for as long as that could have been.
//
// A leader that starts a transfer gives its lease up, and has it back after the transfer failed only with a promise of the
// replica it was to go to, given after that: the order of the link says that what it was told is done with by then.

// ack is what a leader knows of the promises of one replica.
type ack struct {
	node     *node
	since    time.Duration // when the first heartbeat of this leadership was gathered for it, 0 = none yet
	sent     time.Duration // when the newest ping that it answered was sent
	excepted uint64        // number of the newest answer, when it named the group as an exception; 0 = the replica follows
}

// ackOf finds or makes the record of a node.
func (g *Group) ackOf(n *node) *ack {
	for i := range g.acks {
		if g.acks[i].node == n {
			return &g.acks[i]
		}
	}
	g.acks = append(g.acks, ack{node: n})
	return &g.acks[len(g.acks)-1]
}

// forgetAcks forgets what a node promised.
func (g *Group) forgetAcks(n *node) {
	g.leased.Store(0)
	g.acks = slices.DeleteFunc(g.acks, func(a ack) bool { return a.node == n })
}

// dropLease ends the lease; the next answers can renew it.
func (g *Group) dropLease() {
	g.leased.Store(0)
	g.quorum.Store(nil)
	g.acks = g.acks[:0]
}

// EndLease is called when the node leaves: it keeps no lease.
func (g *Group) EndLease() { g.dropLease() }

// Deposed says that the replica does not lead any more.
func (g *Group) Deposed() {
	g.dropLease()
	g.released = 0
	g.inReview = false
	g.asleep, g.sleepy, g.absent = false, false, nil
}

// TransferBegun is called before another replica is told to take over: it is about to be free of its promise.
func (g *Group) TransferBegun() { g.leased.Store(0) }

// TransferFailed says that a replica did not take over, and may still be about to.
func (g *Group) TransferFailed(now time.Duration, to uint64) { g.released, g.releasedAt = to, now }

// Refuses reports whether a replica said with its newest answer that it does not follow.
func (g *Group) Refuses(node uint64) bool {
	return slices.ContainsFunc(g.acks, func(a ack) bool { return a.node.id == node && a.excepted != 0 })
}

// Follows reports whether a replica has accepted this leader's heartbeats since its node started, and still does.
func (g *Group) Follows(node uint64) bool {
	return slices.ContainsFunc(g.acks, func(a ack) bool { return a.node.id == node && a.sent != 0 && a.excepted == 0 })
}

// renewLease computes the lease from the promises.
func (g *Group) renewLease() {
	if !g.replica.State().Serves {
		return
	}
	if g.released != 0 {
		if g.ackOf(g.table.node(g.released)).sent <= g.releasedAt {
			return
		}
		g.released = 0
	}
	at := g.quorumSent(g.voters)
	if len(g.outgoing) > 0 {
		at = min(at, g.quorumSent(g.outgoing))
	}
	if at > 0 {
		g.leased.Store(int64(at + g.table.cfg.leaseTime()))
	}
}

// quorumSent is when the newest pings were sent that a majority has answered, 0 = never.
func (g *Group) quorumSent(voters []uint64) time.Duration {
	var room [16]time.Duration
	times := room[:0]
	for _, v := range voters {
		if v == g.table.cfg.Node {
			times = append(times, 1<<62)
			continue
		}
		t := time.Duration(0)
		for i := range g.acks {
			if g.acks[i].node.id == v {
				t = g.acks[i].sent
			}
		}
		times = append(times, t)
	}
	return majority(times)
}

// majority is the newest time that a majority has reached. It sorts its argument.
func majority(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// quorum is where the promises for groups that sleep are found: one for each other voter. Groups with the same voters share it.
type quorum struct {
	lease    time.Duration
	answered []*atomic.Int64
	voters   int
}

// until is how long the promises last.
func (q *quorum) until() time.Duration {
	var room [16]time.Duration
	times := room[:0]
	for _, a := range q.answered {
		times = append(times, time.Duration(a.Load()))
	}
	for len(times) < q.voters {
		times = append(times, 1<<62) // this node
	}
	at := majority(times)
	if at == 0 {
		return 0
	}
	return at + q.lease
}

// quorumOf finds or makes the one of a group.
func (t *Table) quorumOf(g *Group) *quorum {
	if len(g.outgoing) > 0 {
		return nil
	}
	answered := make([]*atomic.Int64, 0, len(g.others))
	for _, v := range g.voters {
		if v == t.cfg.Node {
			continue
		}
		if slices.Contains(g.absent, v) {
			answered = append(answered, &t.never)
		} else {
			answered = append(answered, t.node(v).toShardOf(g.id).answered)
		}
	}
	for _, q := range t.quorums {
		if q.voters == len(g.voters) && slices.Equal(q.answered, answered) {
			return q
		}
	}
	q := &quorum{lease: t.cfg.leaseTime(), answered: answered, voters: len(g.voters)}
	if len(t.quorums) > 64 {
		t.quorums = nil // of nodes that are gone
	}
	t.quorums = append(t.quorums, q)
	return q
}

// Leased reports whether this node is certain to be the only leader now. Any goroutine; no allocation.
func (g *Group) Leased(now time.Duration) bool {
	if now < time.Duration(g.leased.Load()) {
		return true
	}
	q := g.quorum.Load()
	if q == nil || now >= q.until() {
		return false
	}
	// An exception wakes the group before the answer that named it counts.
	return g.quorum.Load() == q
}

// Bound reports whether a promise forbids this replica to take part in an election.
func (g *Group) Bound(now time.Duration) bool {
	t := g.table
	if now < max(t.quietUntil, g.quietUntil) && len(g.others) > 0 {
		return true
	}
	if g.promisedTo == 0 {
		return false
	}
	at := g.promised
	if g.asleep && g.replica.State().Leader == g.promisedTo {
		n := t.node(g.promisedTo)
		at = max(at, n.fromShardOf(g.id).heard)
	}
	return now < at+t.cfg.promiseTime()
}
