package replica

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// blockedTail is the end of a leader's log that full followers keep from committing, and with it every later deletion. Raft drops entries
// only for those of a newer term, so a follower without them is asked to take over. Their requests end with an unknown outcome.
type blockedTail struct {
	commit    uint64
	since     time.Duration
	successor uint64 // raft ID of the follower that was asked; 0 = none
}

// watchTail drops the leader's uncommitted entries once they have waited for full followers for an election timeout.
func (g *Group) watchTail(followersFull bool) {
	commit, now := g.commit.Load(), g.shard.lastTick
	switch t := g.space.tail; {
	case !followersFull || commit >= g.lastIndex():
		g.space.tail = nil
	case t == nil || t.commit != commit:
		g.space.tail = &blockedTail{commit: commit, since: now}
	case now-t.since >= g.host.cfg.electionTimeout() && !g.transfer.pending() && !g.closing():
		if t.since, t.successor = now, g.bestBlockedFollower(); t.successor != 0 {
			g.abandonTail(t.successor)
		}
	}
}

// bestBlockedFollower returns the full voter with the longest log among those that have the committed entries but not all, or 0.
func (g *Group) bestBlockedFollower() (best uint64) {
	var most uint64
	g.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		blocked := g.host.spaceLevel(id) > nodedir.Ordinary && pr.Match >= g.commit.Load() && pr.Match < g.lastIndex()
		eligible := id != g.members.Load().Self() && typ == raft.ProgressTypePeer && !g.recovery.FollowerSuspect(id)
		if blocked && eligible && g.responsive(membership.Node(id)) && pr.Match > most {
			best, most = id, pr.Match
		}
	})
	return best
}

// abandonTail is a leadership transfer that does not wait for its target to catch up.
func (g *Group) abandonTail(to uint64) {
	g.logger().Warn("dropping uncommitted writes that the followers have no disk space for", "new_leader", membership.Node(to))
	t := &g.transfer
	t.to, t.done, t.since, t.begun, t.stepped = to, make(chan error, 1), g.host.cfg.Clock.Mono(), true, true
	g.presence.TransferBegun()
	g.rn.TransferLeader(to)
	self, term := g.members.Load().Self(), g.leadTerm
	g.shard.post(g, &raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &self, To: &to, Term: &term})
}

// waiveTail lets the leader vote for the successor of abandonTail despite its shorter log. The comparison of logs protects committed
// entries, and the successor has them all in two cases:
//
//   - The leader has committed an entry of its own term, so its commit index is exact. This request ends the term.
//   - The group has always had these two voters, so nothing was committed without the successor.
func (g *Group) waiveTail(m *raftpb.Message) *raftpb.Message {
	if t := g.space.tail; t == nil || t.successor != m.GetFrom() || m.GetType() != raftpb.MsgVote {
		return m
	}
	status, members := g.rn.BasicStatus(), g.members.Load()
	if status.RaftState != raft.StateLeader || status.GetTerm() != g.leadTerm || m.GetTerm() != g.leadTerm+1 || g.mover.logged != nil {
		return m
	}
	if pair := members.Index() == 0 && len(members.OtherVoters()) == 1; !g.admits && !pair {
		return m
	}
	if term, err := g.store.Term(m.GetIndex()); err != nil || term != m.GetLogTerm() || m.GetIndex() < status.GetCommit() {
		return m
	}
	return &raftpb.Message{Type: m.Type, To: m.To, From: m.From, Term: m.Term, Context: m.Context, Index: m.Index, LogTerm: m.Term}
}
