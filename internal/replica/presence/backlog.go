package presence

import (
	"slices"
	"time"
)

// The loss or return of a node concerns all sleeping groups at once. If all woke together, a turn could outlast the election timeout, and
// the other nodes would take this shard for dead too. They wait in a backlog instead, without raft's clock, and are woken as the earlier
// ones finish. A request or a message wakes a group ahead of its turn.

// MaxWaking is how many groups of a shard's backlog are in progress at a time.
const MaxWaking = 256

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

// Dormant reports whether the group does without raft's clock: it sleeps, or its election waits in the backlog.
func (g *Group) Dormant() bool { return g.asleep || g.lostLeader != 0 }

// wakeInTurn wakes a dormant group at once, unless too many are in progress.
func (g *Group) wakeInTurn(now time.Duration) {
	b := &g.table.backlog
	if !g.backlogged {
		g.backlogged = true
		b.waiting = append(b.waiting, g)
	}
	g.table.wakeNext(now)
}

// advanceBacklog replaces the groups that have finished.
func (t *Table) advanceBacklog(now time.Duration) {
	t.backlog.waking = slices.DeleteFunc(t.backlog.waking, func(w waking) bool {
		return now >= w.until || w.group.Dormant() || w.election && w.group.replica.State().Leader != 0
	})
	t.wakeNext(now)
}

func (t *Table) wakeNext(now time.Duration) {
	b := &t.backlog
	for t.now = now; len(b.waiting) > 0 && len(b.waking) < MaxWaking; {
		g := b.waiting[0]
		b.waiting[0], b.waiting = nil, b.waiting[1:]
		// A group that was woken ahead of its turn may have nothing left to do.
		if g.backlogged = false; t.groups[g.id] == g && (g.lostLeader != 0 || len(g.absent) > 0) {
			b.waking = append(b.waking, waking{g, g.lostLeader != 0, now + t.cfg.promiseTime()})
			g.Wake()
		}
	}
}
