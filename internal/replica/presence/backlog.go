package presence

import (
	"slices"
	"time"
)

// An awake group costs CPU time on every tick. If thousands woke together, a round could outlast the election timeout, the node would seem
// silent, and that would wake more groups. So elections and catch-ups wait in a backlog, without raft's clock, until they get a slot:
//
//   - Silence wakes no group before its turn. If the node has returned by then, the group sleeps on.
//   - A group without a leader has a clock only while it has a slot, whether it is new, was reopened or has lost its leader. If its time is
//     over and others wait, it goes to the end of a backlog.
//   - A leader stays awake for a replica that does not follow it yet only while it has a slot. Otherwise it sleeps without that replica.
//   - The number of slots follows the load of the shard and its peers (pace.go). Their time is counted in ticks, so a long round does not
//     end them.
//
// A message wakes a group without a slot. It can therefore vote at any time, and such wake-ups are limited by the sender's slots.
//
// A returning node sets the pace of its catch-up. It opens its replicas in the order in which their leaders wake, and at both ends a group
// keeps its slot until it sleeps again, which requires that replica to be open and up to date.

const (
	// requestedFor is how long a request gives a group priority. Clients repeat theirs well within that time.
	requestedFor = 30 * time.Second
	// writtenFor is how long an entry does. It is short, so that a partition with steady writes does not wait behind an earlier bulk load.
	writtenFor = 5 * time.Second
	// catchUpTimeouts is for how many election timeouts a group that does not fall asleep delays the catch-up of others.
	catchUpTimeouts = 3
	// strainedSlowdown is the factor by which that time grows while a shard is late, since the catch-up is then slow rather than stuck.
	strainedSlowdown = 8
)

// backlogKind selects one of a shard's backlogs. Each has its own slots, so no group waits for one of another kind.
type backlogKind int

const (
	requested backlogKind = iota // elections of groups that a client has asked for lately
	written                      // elections of groups with recent entries
	idle                         // all other elections
	catchUps                     // replicas that were just opened, and leaders whose follower has returned
	backlogKinds
)

// backlog holds each group at most once in waiting. A group stays there if it is woken before its turn.
type backlog struct {
	waiting []*Group
	holders []*Group // of its slots
}

// slot is a group's permission to run an election or a catch-up.
type slot struct {
	held    bool
	elected bool // the group has found a leader since it got the slot
	left    int  // ticks, times strainedSlowdown; at 0 the group yields to a waiting one
}

// Dormant reports whether the group does without raft's clock: it sleeps, or its election or its start waits in a backlog.
func (g *Group) Dormant() bool { return g.asleep || g.deferred || g.opened }

// Opened is called instead of Prefer for the replica of a partition. Until its turn it waits for a leader, and asks for no votes, which
// would wake the group on all other nodes. fresh means that the group is new.
func (g *Group) Opened(now time.Duration, preferred, fresh bool) {
	g.opened = true
	g.preferred = preferred
	g.fresh = fresh
	g.wakeInTurn(now, catchUps)
}

// NoteEntry gives the group's next election priority over those of idle groups.
func (g *Group) NoteEntry(now time.Duration) { g.writtenUntil = now + writtenFor }

// NoteRequest gives the group's next election the highest priority. Any goroutine.
func (g *Group) NoteRequest(now time.Duration) { g.requestedUntil.Store(int64(now + requestedFor)) }

// Prioritize is NoteRequest, and also applies to an election that is already waiting.
func (g *Group) Prioritize(now time.Duration) {
	g.NoteRequest(now)
	if g.deferred || g.opened || g.lacksLeader() {
		g.wakeInTurn(now, requested)
	}
}

// Review wakes a sleeping leader in its turn, unless its replica is idle by then.
func (g *Group) Review(now time.Duration) {
	if g.asleep {
		g.inReview = true
		g.wakeInTurn(now, g.electionBacklog(now))
	}
}

// AwaitSlot must precede each tick and each campaign of a group without a leader. If it returns true, the group has become dormant instead.
func (g *Group) AwaitSlot(now time.Duration) bool {
	if g.slot.held || !g.replica.State().MayWait {
		return false
	}
	kind := g.electionBacklog(now)
	if g.table.tryGrantSlot(g, kind) {
		return false
	}
	g.deferElection(kind)
	return true
}

// ClaimSlot is AwaitSlot for a suspect replica, which keeps its clock while it waits. It reports whether the group has a slot.
func (g *Group) ClaimSlot(now time.Duration) bool {
	if !g.slot.held {
		g.claimsSlot = true
		g.wakeInTurn(now, g.electionBacklog(now))
	}
	return g.slot.held
}

// Postpones reports whether a leader may fall asleep without a node that is up, and leave its catch-up to a later turn.
func (g *Group) Postpones(node uint64) bool { return g.postponing && g.Refuses(node) }

// needsCatchUpSlot reports whether a replica has refused this leader's heartbeats, most often because its node has yet to open it. That
// would keep the group awake.
func (g *Group) needsCatchUpSlot() bool {
	return !g.slot.held && slices.ContainsFunc(g.acks, func(a ack) bool { return a.since != 0 && a.excepted != 0 && g.Up(a.node.id) })
}

// awaitsCatchUp reports whether a sleeping leader, which counts no promise of a node, will wake for it in its turn.
func (g *Group) awaitsCatchUp(node uint64) bool {
	return g.backlogged[catchUps] && g.Absent(node) && g.Up(node)
}

// Backlogged reports whether any group waits for a slot.
func (t *Table) Backlogged() bool {
	return slices.ContainsFunc(t.backlogs[:], func(b backlog) bool { return len(b.waiting) > 0 })
}

// Refill passes on the slots of finished elections between two ticks. The backlogs of idle groups otherwise advance only with a tick, which
// leaves CPU time for requests.
func (t *Table) Refill(now time.Duration) {
	if !t.refillDue {
		return
	}
	t.refillDue = false
	for kind := range backlogKinds {
		if kind == requested || kind == written || t.pace.slowStart {
			t.releaseFinished(kind)
			t.wakeNext(now, kind)
		}
	}
	t.pace.endSlowStartAtMax()
}

func (g *Group) electionBacklog(now time.Duration) backlogKind {
	switch {
	case now < time.Duration(g.requestedUntil.Load()):
		return requested
	case now < g.writtenUntil:
		return written
	}
	return idle
}

// deferElection stops the clock of a group without a leader until its turn.
func (g *Group) deferElection(kind backlogKind) {
	g.deferred = true
	g.tries = 0
	g.enqueue(kind)
}

// wakeInTurn wakes a dormant group at once if a slot is free.
func (g *Group) wakeInTurn(now time.Duration, kind backlogKind) {
	g.enqueue(kind)
	g.table.wakeNext(now, kind)
}

func (g *Group) enqueue(kind backlogKind) {
	if b := &g.table.backlogs[kind]; !g.backlogged[kind] {
		g.backlogged[kind] = true
		b.waiting = append(b.waiting, g)
	}
}

// advanceBacklogs is called on each tick. It replaces the groups that have finished, or have used up their time.
func (t *Table) advanceBacklogs(now time.Duration) {
	for kind := range backlogKinds {
		t.releaseFinished(kind)
		t.ageSlots(now, kind)
		t.wakeNext(now, kind)
	}
}

// tryGrantSlot gives an awake group a free slot, unless others wait for one.
func (t *Table) tryGrantSlot(g *Group, kind backlogKind) bool {
	if b := &t.backlogs[kind]; len(b.waiting) > 0 || len(b.holders) >= t.pace.slots {
		return false
	}
	t.grantSlot(g, kind)
	return true
}

func (t *Table) grantSlot(g *Group, kind backlogKind) {
	ticks := t.cfg.ElectionTicks - 1
	if kind == catchUps {
		ticks *= catchUpTimeouts
	}
	g.claimsSlot = false
	g.slot = slot{held: true, left: ticks * strainedSlowdown}
	t.backlogs[kind].holders = append(t.backlogs[kind].holders, g)
}

func (t *Table) releaseFinished(kind backlogKind) {
	b := &t.backlogs[kind]
	b.holders = slices.DeleteFunc(b.holders, func(g *Group) bool {
		finished := g.removed || g.Dormant() || kind != catchUps && g.slot.elected
		if finished {
			g.slot = slot{}
			t.pace.stalled = 0
		}
		return finished
	})
}

// ageSlots counts a tick, and takes the slots whose time is over if other groups wait.
func (t *Table) ageSlots(now time.Duration, kind backlogKind) {
	b := &t.backlogs[kind]
	age := strainedSlowdown
	if kind == catchUps && t.pace.strained {
		age = 1
	}
	contended := len(b.waiting) > 0
	b.holders = slices.DeleteFunc(b.holders, func(g *Group) bool {
		g.slot.left = max(0, g.slot.left-age)
		if g.slot.left > 0 || !contended {
			return false
		}
		g.slot = slot{}
		if g.replica.State().MayWait {
			if kind == written {
				g.NoteEntry(now) // it can get no entry without a leader
			}
			g.lostLeader = 0 // it may be the only replica that can win
			g.deferElection(g.electionBacklog(now))
		}
		return true
	})
}

func (t *Table) wakeNext(now time.Duration, kind backlogKind) {
	t.now = now
	b := &t.backlogs[kind]
	for len(b.waiting) > 0 && len(b.holders) < t.pace.slots {
		g := b.waiting[0]
		b.waiting[0] = nil
		b.waiting = b.waiting[1:]
		g.backlogged[kind] = false
		if g.removed || !g.needsTurn(kind) {
			continue
		}
		if !g.slot.held {
			t.grantSlot(g, kind)
		}
		g.Wake()
	}
}

// needsTurn is false for a group that was woken before its turn, or whose reason to wake has gone.
func (g *Group) needsTurn(kind backlogKind) bool {
	if kind == catchUps {
		return g.opened || len(g.absent) > 0
	}
	return g.deferred || g.opened || g.claimsSlot || g.lacksLeader() || g.lacksQuorum() || g.inReview && !g.replica.Idle()
}

// lacksLeader reports whether the group sleeps although its leader has been silent for an election timeout.
func (g *Group) lacksLeader() bool {
	if !g.asleep {
		return false
	}
	in := g.fromLeader()
	return in != nil && in.down
}

// lacksQuorum reports whether this replica is a sleeping leader that cannot renew its lease.
func (g *Group) lacksQuorum() bool { return g.asleep && g.replica.State().Leads && !g.quorumPresent() }
