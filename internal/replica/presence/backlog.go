package presence

import (
	"slices"
	"time"
)

// The loss or return of a node concerns all sleeping groups at once. If all woke together, their ticks would use up the CPU, they would
// finish more slowly, and a turn could outlast the election timeout. They wait in a backlog instead, without raft's clock, and are woken as
// the earlier ones finish. A request or a message wakes a group ahead of its turn.
//
// A returning node sets the pace of its catch-up. It opens its replicas in the order in which their leaders wake, and at both ends a group
// keeps its slot until it sleeps again, which requires that replica to be open and up to date.

const (
	// MaxWaking is how many groups of a backlog are in progress at a time.
	MaxWaking = 256
	// catchUpTimeouts is for how many election timeouts a group that does not fall asleep delays the catch-up of others.
	catchUpTimeouts = 3
)

// The backlogs of a shard. No election waits for a catch-up.
const (
	failovers = iota
	catchUps
	backlogs
)

// backlog holds each group at most once in waiting.
type backlog struct {
	waiting []*Group
	waking  []waking
}

// waking is a group that was woken for an election, or to bring a follower up to date.
type waking struct {
	group    *Group
	election bool
	until    time.Duration // after which it delays no other group
}

// Dormant reports whether the group does without raft's clock: it sleeps, or its election or its start waits in a backlog.
func (g *Group) Dormant() bool { return g.asleep || g.lostLeader != 0 || g.reopened }

// Reopened is called instead of Prefer for a replica that has run before. Until its turn it waits for its leader, and asks for no votes,
// which would wake the group on all other nodes.
func (g *Group) Reopened(now time.Duration, preferred bool) {
	g.reopened, g.preferred = true, preferred
	g.wakeInTurn(now, catchUps)
}

// wakeInTurn wakes a dormant group at once, unless too many are in progress.
func (g *Group) wakeInTurn(now time.Duration, kind int) {
	if b := &g.table.backlogs[kind]; !g.backlogged[kind] {
		g.backlogged[kind] = true
		b.waiting = append(b.waiting, g)
	}
	g.table.wakeNext(now, kind)
}

// advanceBacklogs replaces the groups that have finished.
func (t *Table) advanceBacklogs(now time.Duration) {
	for kind := range t.backlogs {
		t.backlogs[kind].waking = slices.DeleteFunc(t.backlogs[kind].waking, func(w waking) bool {
			return now >= w.until || w.group.Dormant() || w.election && w.group.replica.State().Leader != 0
		})
		t.wakeNext(now, kind)
	}
}

func (t *Table) wakeNext(now time.Duration, kind int) {
	b, limit := &t.backlogs[kind], t.cfg.promiseTime()
	if kind == catchUps {
		limit *= catchUpTimeouts
	}
	for t.now = now; len(b.waiting) > 0 && len(b.waking) < MaxWaking; {
		g := b.waiting[0]
		b.waiting[0], b.waiting = nil, b.waiting[1:]
		// A group that was woken ahead of its turn may have nothing left to do.
		if g.backlogged[kind] = false; t.groups[g.id] == g && (g.lostLeader != 0 || len(g.absent) > 0 || g.reopened) {
			b.waking = append(b.waking, waking{g, g.lostLeader != 0, now + limit})
			g.Wake()
		}
	}
}
