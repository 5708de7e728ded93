package presence

import (
	"slices"
	"time"
)

// Sleep. A group without work for a while, whose replicas all have everything, needs no heartbeats: the pings between the
// nodes say that its leader is alive. The leader marks its heartbeats, each replica goes to sleep when it has all that the
// leader has and says otherwise in its answer, and when all have answered the leader sleeps too. Anything that arrives for
// the group wakes it: a request, a message, a change. A replica that is awake while its leader's frames do not name the
// group says so in every answer. A node that goes on and cannot lead a group any more (its disk failed, or it has stepped down) says so
// in its pings, until they are answered. While a quorum is up, a group falls asleep without the followers that are down, and wakes when one
// returns. A follower that is only silent during the sleep has missed nothing, and wakes nobody. Why all this is safe: doc.go.

// Asleep reports whether the group needs neither heartbeats nor raft's clock.
func (g *Group) Asleep() bool { return g.asleep }

// Busy says that the group has work: it does not go to sleep.
func (g *Group) Busy() { g.sleepy = false }

// wantsSleep reports whether the group, which this node leads, has nothing to do.
func (g *Group) wantsSleep() bool {
	return !g.asleep && len(g.others) > 0 && g.released == 0 && g.replica.Idle() && g.quorumPresent()
}

// quorumPresent reports whether the leader can keep its lease with the voters that are up and not absent.
func (g *Group) quorumPresent() bool {
	present := 0
	for _, v := range g.voters {
		if v == g.table.cfg.Node || g.Up(v) && !slices.Contains(g.absent, v) && !g.Postpones(v) {
			present++
		}
	}
	return present > len(g.voters)/2 && len(g.outgoing) == 0
}

// followerLost lets a sleeping leader go on without a node, if it can.
func (g *Group) followerLost(now time.Duration, n *node) {
	if !slices.Contains(g.absent, n.id) {
		g.absent = append(g.absent, n.id)
		g.replica.SleepsWithout(g.absent)
	}
	if !g.quorumPresent() {
		g.wakeInTurn(now, g.electionBacklog(now))
	}
}

// quorumLost ends a sleeping leader's lease until it has been awake. The followers may elect another leader before the group's turn, and
// one that is then removed would answer pings without naming the group as an exception. If they return, the group sleeps on, and the next
// read asks the quorum.
func (g *Group) quorumLost(now time.Duration) {
	g.quorum.Store(nil)
	g.wakeInTurn(now, g.electionBacklog(now))
}

// Absent reports whether a sleeping leader does not count on a node. That node may be up, while its replica waits for a catch-up.
func (g *Group) Absent(node uint64) bool { return g.asleep && slices.Contains(g.absent, node) }

// TrySleep is called on every tick while the replica leads and the group is awake, before its heartbeats are made.
func (g *Group) TrySleep(now time.Duration) {
	g.postponing = g.needsCatchUpSlot() && !g.table.tryGrantSlot(g, catchUps)
	wants := g.wantsSleep()
	if wants && !g.sleepy {
		g.sleepSince, g.sleepTerm = now, g.replica.State().Term
	}
	g.sleepy = wants
}

// maybeSleep lets the leader sleep when all replicas that are up do.
func (g *Group) maybeSleep() {
	if !g.sleepy || !g.wantsSleep() {
		g.sleepy = false
		return
	}
	var absent []uint64
	for _, id := range g.others {
		if !g.Up(id) || g.Postpones(id) {
			absent = append(absent, id)
			continue
		}
		// Before sleepSince it was not asked, or said that it does not sleep.
		if a := g.ackOf(g.table.node(id)); a.since == 0 || a.sent <= g.sleepSince {
			return
		}
	}
	g.sleepy = false
	g.asleep, g.absent = true, absent
	g.quorum.Store(g.table.quorumOf(g))
	g.acks = nil
	if slices.ContainsFunc(absent, g.Up) {
		g.enqueue(catchUps)
	}
	g.replica.SleepsWithout(absent)
}

// Wake ends the group's sleep, or its wait in a backlog. A follower whose leader is down only now stops following it.
func (g *Group) Wake() {
	if g.lacksLeader() && g.replica.State().Active {
		g.lostLeader = g.replica.State().Leader
		g.endSleep()
		g.campaignInOrder(g.table.now)
		g.replica.Woken()
		g.replica.Unfollow()
		return
	}
	if g.opened {
		g.opened = false
		if g.preferred {
			g.Prefer(g.table.now, g.fresh)
		}
		g.replica.Woken()
	}
	if g.deferred {
		g.deferred = false
		g.campaignInOrder(g.table.now)
		g.replica.Woken()
	}
	if !g.asleep {
		g.sleepy = false
		return
	}
	g.endSleep()
	g.replica.Woken()
}

func (g *Group) endSleep() {
	g.asleep = false
	g.inReview = false
	switch st := g.replica.State(); {
	case st.Leads:
		// What was promised while it slept is not lost.
		promised := g.quorum.Swap(nil) != nil
		for _, id := range g.others {
			n := g.table.node(id)
			if !promised || n.shards == 0 || slices.Contains(g.absent, id) {
				continue
			}
			a := g.ackOf(n)
			a.sent = max(a.sent, time.Duration(n.toShardOf(g.id).answered.Load()))
		}
		g.renewLease()
	case st.Leader != 0:
		n := g.table.node(st.Leader)
		if n.shards != 0 && g.promisedTo == n.id {
			g.promised = max(g.promised, n.fromShardOf(g.id).heard)
		}
		if !slices.Contains(g.untold, n) {
			g.untold = append(g.untold, n)
			n.awake = append(n.awake, g)
		}
	}
	g.absent = nil
}

// told says that a node need not hear any more that the group is awake. The next answer takes it out of node.awake.
func (g *Group) told(n *node) {
	g.untold = slices.DeleteFunc(g.untold, func(o *node) bool { return o == n })
}

// Resign tells the other replicas that this one takes no part any more. While the group sleeps they would not notice: they count
// on the pings of this node, or it on theirs.
func (g *Group) Resign() {
	st := g.replica.State()
	if !st.Leads {
		g.Wake() // its answers tell the leader
		return
	}
	g.resign(st.Term)
}

// SteppedDown is Deposed for a replica that stays in its group. Although it was awake a follower may sleep, and count on this node's
// pings: when the follower's answer was lost, or the heartbeat that was to wake it.
func (g *Group) SteppedDown() {
	g.Deposed()
	if g.sleepTerm != 0 {
		g.resign(g.sleepTerm)
	}
}

// AnnounceStepDown makes SteppedDown tell the followers even if they have never slept, so that they campaign at once.
func (g *Group) AnnounceStepDown() { g.sleepTerm = g.replica.State().Term }

// releaseRemoved sends a leader's resignation to the nodes that are not among the next members. A replica that has missed its removal
// would sleep on, trusting this node's pings. A node that returns is no longer sent that resignation.
func (g *Group) releaseRemoved(next []uint64) {
	st := g.replica.State()
	if !st.Leads || st.Term > MaxTerm {
		return
	}
	for _, n := range g.table.nodes {
		if n.shards == 0 {
			continue
		}
		switch to := n.toShardOf(g.id); {
		case slices.Contains(next, n.id):
			to.resigned = slices.DeleteFunc(to.resigned, func(r resigned) bool { return r.group == g.id && r.term == st.Term })
		case slices.Contains(g.others, n.id):
			to.resigned = append(to.resigned, resigned{group: g.id, term: st.Term})
			if g.released == n.id {
				g.released = 0 // it will never promise again, and cannot win
			}
		}
	}
}

// awaitsResignation reports whether the node has yet to answer a resignation.
func (n *node) awaitsResignation() bool {
	return slices.ContainsFunc(n.to, func(to outgoing) bool { return len(to.resigned) > 0 })
}

// resign tells the others, with each ping until one is answered, that this replica does not lead in a term any more.
func (g *Group) resign(term uint64) {
	g.sleepTerm = 0
	if term > MaxTerm {
		return // such a group never sleeps
	}
	for _, id := range g.others {
		if n := g.table.node(id); n.shards != 0 {
			to := n.toShardOf(g.id)
			to.resigned = append(to.resigned, resigned{group: g.id, term: term})
		}
	}
}
