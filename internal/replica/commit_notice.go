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
// the leader withholds the notices of one that has none. That follower learns the index from the next append or heartbeat, within a tick.
//
// Followers of releases before 0.6.0 say nothing, and get every notice.

// readerAcks is for how many acknowledgements a follower counts as being read. It is not a time, because a long poll can wait for minutes.
const readerAcks = 64

// noReaders is the value of an acknowledgement's commit index, which raft does not use.
var noReaders uint64 = 1

// commitNotices is a group's state for commit notices.
type commitNotices struct {
	readerAcks atomic.Int32     // as a follower: how many are left
	unread     []unreadFollower // as the leader; belongs to the shard
}

// unreadFollower has said that it has no readers.
type unreadFollower struct {
	id       uint64
	withheld *raftpb.Message // nil unless the newest append for it was a notice
}

// NoteReader must precede a read of a follower's applied state, or a wait for more. Any goroutine; it does not wait.
func (g *Group) NoteReader() {
	left := &g.notices.readerAcks
	if left.Load() == readerAcks || left.Swap(readerAcks) > 0 {
		return
	}
	// The shard stores last before it acknowledges. So an entry that is not seen here is acknowledged as having a reader.
	if g.applied.Load() < g.last.Load() && Role(g.role.Load()) == Follower {
		g.shard.doFor(g, (*Group).requestNotice)
	}
}

func (g *Group) requestNotice() {
	leader := g.members.Load().OnNode(g.leader.Load())
	if g.phase == phaseReplicating && g.leadTerm == 0 && leader != 0 {
		g.sendSide(side.Message{Kind: side.Reading, To: leader, Term: g.term.Load()})
	}
}

// stampReaders completes a follower's acknowledgement.
func (n *commitNotices) stampReaders(ack *raftpb.Message) {
	if n.readerAcks.Load() > 0 {
		n.readerAcks.Add(-1) // only the shard decreases it
	} else {
		ack.Commit = &noReaders
	}
}

// noteReaders records what a follower has said, and sends it the withheld notice if it has readers now.
func (g *Group) noteReaders(follower uint64, hasReaders bool) {
	if g.leadTerm == 0 {
		return
	}
	n := &g.notices
	i := n.indexOf(follower)
	switch {
	case i < 0 && !hasReaders:
		n.unread = append(n.unread, unreadFollower{id: follower})
	case i >= 0 && hasReaders:
		withheld := n.unread[i].withheld
		n.unread = slices.Delete(n.unread, i, i+1)
		if withheld != nil {
			g.shard.post(g, withheld)
		}
	}
}

func (n *commitNotices) indexOf(follower uint64) int {
	return slices.IndexFunc(n.unread, func(f unreadFollower) bool { return f.id == follower })
}

// withholds reports whether an append need not be sent. committed are the entries that raft has returned together with it. It must see
// every append.
//
// An empty append also finds out whether earlier ones were lost. One that is withheld for that purpose is repeated after the next
// heartbeat, since without new entries nothing more is committed.
func (g *Group) withholds(m *raftpb.Message, committed []*raftpb.Entry) bool {
	i := g.notices.indexOf(m.GetTo())
	if i < 0 {
		return false
	}
	follower := &g.notices.unread[i]
	follower.withheld = nil
	if len(m.Entries) == 0 && m.GetIndex() == g.raftLast && onlyRecords(committed) {
		follower.withheld = m
	}
	return follower.withheld != nil
}

// onlyRecords reports whether there are entries, and none of them changes anything but what a reader can get.
func onlyRecords(entries []*raftpb.Entry) bool {
	return len(entries) > 0 && !slices.ContainsFunc(entries, func(e *raftpb.Entry) bool {
		return e.GetType() != raftpb.EntryNormal || !record.IsData(e.Data)
	})
}

// dropWithheld frees the notices, which heartbeats have superseded.
func (n *commitNotices) dropWithheld() {
	for i := range n.unread {
		n.unread[i].withheld = nil
	}
}
