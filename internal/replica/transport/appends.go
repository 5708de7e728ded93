package transport

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica"
)

const (
	// turnBytes is what one write takes from the shortest queues, and again from the others in turns.
	turnBytes = 256 << 10
	// maxTurn is what a group may send in one turn, over several writes. It covers what a log admits at first, which would otherwise wait
	// for several rounds of all busy groups, and time out.
	maxTurn = 1 << 20
	// lightBytes is what a group may queue although others have used up the limit.
	lightBytes = 32 << 10
)

// appendQueue holds the appends for a peer by group, so that a backlog delays only its own group. It is not safe for concurrent use.
type appendQueue struct {
	groups map[replica.GroupID]*groupQueue
	turns  []*groupQueue // the values of groups, in the order of their turns
	bytes  int64

	scratch, free []*groupQueue
}

type groupQueue struct {
	group    replica.GroupID
	messages []*raftpb.Message
	bytes    int64
	sent     int64 // since its last turn ended
}

func appendSize(m *raftpb.Message) int64 {
	n := frameHeader + messageFields
	for _, e := range m.Entries {
		n += entryFields + len(e.Data)
	}
	return int64(n)
}

// put queues an append. If that does not fit, it returns false, and drops all appends of the group but the first. Without that one, a
// leader that repeats the same burst would never advance.
func (a *appendQueue) put(m replica.Message, limit int64) bool {
	g, size := a.queueOf(m.Group), appendSize(m.Raft)
	// An append supersedes those that start at or after it: they are empty, or the leader has gone back and will send them again.
	keep := len(g.messages)
	for keep > 0 && g.messages[keep-1].GetIndex() >= m.Raft.GetIndex() {
		keep--
	}
	a.remove(g, keep, len(g.messages))
	// An empty append always fits, since a group has at most one after its entries.
	if len(m.Raft.Entries) > 0 && (a.bytes >= limit && g.bytes+size > lightBytes || a.bytes >= 2*limit) {
		a.remove(g, min(1, keep), keep)
		return false
	}
	g.messages, g.bytes, a.bytes = append(g.messages, m.Raft), g.bytes+size, a.bytes+size
	return true
}

func (a *appendQueue) queueOf(group replica.GroupID) *groupQueue {
	g := a.groups[group]
	if g != nil {
		return g
	}
	if n := len(a.free); n > 0 {
		g, a.free = a.free[n-1], a.free[:n-1]
		g.sent = 0
	} else {
		g = &groupQueue{}
	}
	if a.groups == nil {
		a.groups = map[replica.GroupID]*groupQueue{}
	}
	g.group, a.groups[group], a.turns = group, g, append(a.turns, g)
	return g
}

func (a *appendQueue) remove(g *groupQueue, from, to int) {
	for _, m := range g.messages[from:to] {
		size := appendSize(m)
		g.bytes, a.bytes = g.bytes-size, a.bytes-size
	}
	g.messages = slices.Delete(g.messages, from, to)
}

func (a *appendQueue) hasEntries(group replica.GroupID) bool {
	g := a.groups[group]
	return g != nil && slices.ContainsFunc(g.messages, func(m *raftpb.Message) bool { return len(m.Entries) > 0 })
}

// take adds the appends of the next write to out.
func (a *appendQueue) take(out *queue) {
	if a.bytes > turnBytes {
		short := slices.DeleteFunc(append(a.scratch[:0], a.turns...), func(g *groupQueue) bool { return g.bytes > turnBytes })
		slices.SortStableFunc(short, func(g, h *groupQueue) int { return cmp.Compare(g.bytes, h.bytes) })
		a.takeFrom(short, out)
		a.scratch = short
	}
	served := a.takeFrom(a.turns, out)
	if served > 0 && a.turns[served-1].continuesTurn() {
		served--
	}
	for _, g := range a.turns[:served] {
		g.sent = 0
	}
	a.turns, a.scratch = append(append(a.scratch[:0], a.turns[served:]...), a.turns[:served]...), a.turns
	a.turns = slices.DeleteFunc(a.turns, func(g *groupQueue) bool {
		if len(g.messages) > 0 {
			return false
		}
		if delete(a.groups, g.group); len(a.free) < maxGathered {
			a.free = append(a.free, g)
		}
		return true
	})
}

func (g *groupQueue) continuesTurn() bool { return len(g.messages) > 0 && g.sent < maxTurn }

// takeFrom takes turnBytes, rounded up to a whole append, and returns how many of the groups it has reached.
func (a *appendQueue) takeFrom(groups []*groupQueue, out *queue) (served int) {
	for end := out.bytes + turnBytes; served < len(groups) && out.bytes < end; served++ {
		g, n := groups[served], 0
		for ; n < len(g.messages) && out.bytes < end; n++ {
			g.sent += appendSize(g.messages[n])
			_ = out.appendMessage(g.group, g.messages[n]) // only a snapshot can fail
		}
		a.remove(g, 0, n)
	}
	return served
}
