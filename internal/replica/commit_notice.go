package replica

import (
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// A commit notice is the empty append with which raft announces a new commit index. Under a light load the notices are a third of all
// messages, and they only let a follower apply its records earlier. So a follower says in each acknowledgement whether it has readers, and
// the leader withholds the notices of one that has none. That follower learns the index from the next append or heartbeat, within a tick,
// or requests the notice when it needs it.

// acksPerRead is for how many acknowledgements a follower expects its last reader to return.
const acksPerRead = 64

// noReaders is the value of an acknowledgement's commit index, which raft does not use. Messages point to it, so it must never change.
var noReaders uint64 = 1

// commitNotices is a group's state for commit notices.
type commitNotices struct {
	acksLeft atomic.Int32   // as a follower; see acksPerRead
	idle     []idleFollower // as the leader; belongs to the shard
}

// idleFollower has said that it has no readers.
type idleFollower struct {
	id       uint64
	withheld *raftpb.Message // nil unless the newest append for it was a notice
}

// NoteReader must precede a consumer's read of a follower's records. Any goroutine; it does not wait.
func (g *Group) NoteReader() {
	left := &g.notices.acksLeft
	if left.Load() == acksPerRead || left.Swap(acksPerRead) > 0 {
		return
	}
	// The shard stores last before it acknowledges. So an entry that is not seen here is acknowledged as having a reader.
	if g.applied.Load() < g.last.Load() {
		g.requestNotice()
	}
}

// RequestCommit has a follower learn once, and soon, what its leader has committed. Any goroutine; it does not wait.
func (g *Group) RequestCommit() {
	if g.isPartition() && g.notices.acksLeft.Load() == 0 {
		g.requestNotice()
	}
}

func (g *Group) requestNotice() {
	if Role(g.role.Load()) != Follower {
		return
	}
	g.shard.doFor(g, func(g *Group) {
		leader := g.members.Load().OnNode(g.leader.Load())
		if g.phase == phaseReplicating && g.leadTerm == 0 && leader != 0 {
			g.sendSide(side.Message{Kind: side.Reading, To: leader, Term: g.term.Load()})
		}
	})
}

// advertiseReaders completes a follower's acknowledgement.
func (g *Group) advertiseReaders(ack *raftpb.Message) {
	switch left := &g.notices.acksLeft; {
	case ack.Context != nil: // a side message
	case left.Load() > 0:
		left.Add(-1) // only the shard decreases it
	case g.cfg.Watched == nil || !g.cfg.Watched():
		ack.Commit = &noReaders
	}
}

// handleReaderReport records what a follower has said, and sends it the withheld notice if it has readers now.
func (g *Group) handleReaderReport(follower uint64, hasReaders bool) {
	if g.leadTerm == 0 {
		return
	}
	n := &g.notices
	i := n.indexOf(follower)
	switch {
	case i < 0 && !hasReaders:
		n.idle = append(n.idle, idleFollower{id: follower})
	case i >= 0 && hasReaders:
		withheld := n.idle[i].withheld
		n.idle = slices.Delete(n.idle, i, i+1)
		if withheld != nil {
			g.shard.post(g, withheld)
		}
	}
}

func (n *commitNotices) indexOf(follower uint64) int {
	return slices.IndexFunc(n.idle, func(f idleFollower) bool { return f.id == follower })
}

// tryWithhold keeps an append that need not be sent, and reports whether it has. It must see every append. committed are the entries that
// raft has returned together with it.
//
// Raft also sends an empty append after each heartbeat to a follower that has not acknowledged everything, to detect lost appends. Such a
// probe is withheld only if it coincides with the commit of the last entries, so the next one is sent.
func (g *Group) tryWithhold(m *raftpb.Message, committed []*raftpb.Entry) bool {
	i := g.notices.indexOf(m.GetTo())
	if i < 0 {
		return false
	}
	follower := &g.notices.idle[i]
	follower.withheld = nil
	if len(m.Entries) == 0 && m.GetIndex() == g.raftLast && onlyRecordsUpTo(m.GetCommit(), committed) {
		follower.withheld = m
	}
	return follower.withheld != nil
}

// onlyRecordsUpTo reports whether entries end at an index, and change nothing but what a reader can get.
func onlyRecordsUpTo(index uint64, entries []*raftpb.Entry) bool {
	if len(entries) == 0 || entries[len(entries)-1].GetIndex() != index {
		return false
	}
	return !slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal || !record.IsData(e.Data) })
}

// dropWithheld frees the notices, which heartbeats have superseded.
func (n *commitNotices) dropWithheld() {
	for i := range n.idle {
		n.idle[i].withheld = nil
	}
}
