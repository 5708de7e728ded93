package replica

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/recovery"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// stalledAfter is how long a move may go without progress before it is reported as stalled.
const stalledAfter = time.Minute

// MoveStatus is the progress of a membership change, as its leader sees it.
type MoveStatus struct {
	Step      membership.Step // None if the target is reached, or if this replica does not lead
	BytesLeft int64           // of the running copies or scrubs, as the replicas have last reported them
	Stalled   bool            // for a minute the configuration has not changed, and BytesLeft has not reached a new low
}

// Mover changes the membership of one group; doc.go describes how. Its exported methods may be called from any goroutine.
type Mover struct {
	g          *Group
	assigning  sync.Mutex
	assignment atomic.Pointer[membership.Assignment]
	status     atomic.Pointer[MoveStatus]
	// unconfirmed is set from a change of the configuration until a quorum of its voters is known to have all committed entries. The
	// former voters commit a promotion, and the entries around it, without the new one.
	unconfirmed atomic.Bool
	// contradictedAt is the applied index at which a leader has contradicted the log, or 0.
	contradictedAt atomic.Uint64

	// The rest belongs to the shard.
	logged     *membership.Config // of the newest configuration entry, until that is applied or overwritten; else nil
	sinceHint  int                // ticks
	progressAt time.Duration      // 0 = the clock for MoveStatus.Stalled is not running
	leastLeft  int64
	demotion   demotion
	// addsSecondVoter holds requests until the only voter has applied a promotion. A recovery election relies on that when it takes a
	// learner's surplus for unacknowledged:
	//
	//  1. A promotes B. Until that is applied, it is a quorum by itself, and commits a further entry.
	//  2. That entry reaches the learner C, but B gets only the promotion.
	//  3. A loses its disk. B seems to have everything that two voters have acknowledged, so C would set the last copy aside.
	addsSecondVoter bool

	verification *verification // nil until it is needed

	reportedAhead bool // it was logged that the voters lack entries which this replica keeps
	keyLogged     bool // see lacksKey
}

// Mover returns the part of the group that changes its membership.
func (g *Group) Mover() *Mover { return &g.mover }

// MovedBytes returns how many bytes this node has downloaded for moves since it started.
func (h *Host) MovedBytes() int64 { return h.snapshots.MovedBytes() }

// Assign sets the desired membership. It must be called on every replica whenever the assignment changes, and only when all nodes
// understand membership records. It does not wait. An assignment that is older than the last one is ignored: a node that is
// resynchronizing its metadata replays tables that precede the one it has learned from its peers.
func (m *Mover) Assign(a membership.Assignment) error {
	if err := a.Validate(); err != nil {
		return fmt.Errorf("replica: group %s: %w", m.g.cfg.ID, err)
	}
	m.assigning.Lock()
	defer m.assigning.Unlock()
	last := m.assignment.Load()
	if a.OlderThan(last) {
		return nil
	}
	unchanged := a.Epoch == last.Epoch && slices.Equal(a.Replicas, last.Replicas) && slices.Equal(a.Dead, last.Dead)
	if !unchanged || last.OlderThan(&a) {
		m.assignment.Store(a.Clone())
	}
	if unchanged {
		return nil
	}
	m.g.shard.doFor(m.g, func(g *Group) {
		if g.leadTerm != 0 && m.unfinished() {
			g.presence.Wake()
			g.needTicks()
		}
	})
	return nil
}

// Members returns the newest configuration that this replica knows to be committed.
func (m *Mover) Members() *membership.Config { return m.g.members.Load() }

// Lost reports whether the replica is empty because the node's directory was replaced: see GroupConfig.RefuseLost. Any goroutine.
func (m *Mover) Lost() bool { return m.g.last.Load() == 0 && m.g.files.lost(m.g.Log()) }

// LearnerAhead returns the node of the learner that stops this replica's recovery election because its log must be kept, or 0.
func (m *Mover) LearnerAhead() uint64 { return membership.Node(m.g.recovery.LearnerAhead()) }

// AllEmpty reports whether this replica's recovery election cannot finish because no replica has a log.
func (m *Mover) AllEmpty() bool { return m.g.recovery.AllEmpty() }

// Status returns the progress as of the last tick.
func (m *Mover) Status() MoveStatus {
	if st := m.status.Load(); st != nil && m.g.ready.Load() && m.unfinished() {
		return *st
	}
	if m.g.ready.Load() && !m.unfinished() && !m.Finished(0) {
		return MoveStatus{Step: membership.Step{Action: membership.CatchUp}}
	}
	return MoveStatus{}
}

// Finished reports whether this replica leads, the members match a target of at least the given epoch, and a quorum of them has every
// acknowledged entry.
func (m *Mover) Finished(epoch uint64) bool {
	members := m.Members() // first, since unconfirmed is set before the members change
	return m.g.ready.Load() && members.Reached(epoch) && (members.Quorum() == 1 || !m.unconfirmed.Load())
}

// unfinished reports whether a leader has steps to take.
func (m *Mover) unfinished() bool {
	epoch := m.assignment.Load().Epoch
	return !m.Members().Reached(epoch) && (m.g.cfg.HasEpoch == nil || m.g.cfg.HasEpoch(epoch))
}

// moved reports whether the group is known to have had an assignment. Otherwise no peer may be sent anything that concerns moves.
func (m *Mover) moved() bool {
	return m.assignment.Load().Epoch != 0 || m.logged != nil || m.Members().Epoch() != 0 || m.g.cfg.Epoch != 0
}

// tick takes a leader's next step. Without a leader it tells the other members which configuration is committed.
func (m *Mover) tick(rn *raft.RawNode) {
	if m.logged == nil {
		m.releaseRequests() // unless the step below is still that demotion
	}
	if m.g.admits && m.unconfirmed.Load() && m.Members().MatchWithout(0, matchIndexes(rn)) >= m.g.commit.Load() {
		m.unconfirmed.Store(false)
	}
	switch g := m.g; {
	case g.leader.Load() == 0:
		m.progressAt = 0
		m.sendHint()
	case !g.admits || !m.unfinished():
		m.progressAt = 0
	case m.logged == nil && !g.truncated && !g.transfer.pending() && !g.closing() && !g.onlyFollows() && !g.full.Load():
		a := m.assignment.Load()
		healthy := m.healthy(rn)
		step := m.awaitIntactCopies(m.Members().Next(a, healthy, matchIndexes(rn)), healthy)
		if m.Members().LowersRedundancy(step) {
			step = m.prepareDemotion(rn, step)
		} else {
			m.execute(rn, step, a)
		}
		m.publish(step)
	case m.status.Load() != nil:
		m.publish(m.status.Load().Step)
	}
}

func (m *Mover) execute(rn *raft.RawNode, step membership.Step, a *membership.Assignment) {
	if step.Action == membership.Transfer {
		m.g.planTransfer(step.Replica, make(chan error, 1)) // if this fails, the next tick retries it
	} else if change := m.Members().Change(step, a); change != nil && rn.ProposeConfChange(change) == nil {
		if step.Action == membership.Promote && len(m.Members().Voters()) == 1 {
			m.addsSecondVoter = true
		}
		about := []any{"epoch", max(a.Epoch, m.Members().Epoch()), "step", step.Action.String()}
		if step.Replica != 0 {
			about = append(about, "node", membership.Node(step.Replica))
		}
		m.g.logger().Info("changing membership", about...)
	}
}

// healthy lists the replicas that could vote and commit at once.
func (m *Mover) healthy(leader *raft.RawNode) (ids []uint64) {
	g, members := m.g, m.Members()
	leader.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		node := membership.Node(id)
		reachable := pr.RecentActive && !g.presence.Refuses(node) && (g.host.controls == nil || g.presence.Up(node))
		// A voter counts as long as it keeps up, or no replica could leave a set of full disks.
		writable := members.IsVoter(id) || g.host.KeepsUpWith(node, g.host.cfg.NodeID)
		if id == members.Self() || reachable && writable && g.caughtUp(id, pr) && !g.recovery.FollowerSuspect(id) {
			ids = append(ids, id)
		}
	})
	for _, id := range members.Peers() {
		g.recovery.Probe(id)
	}
	return ids
}

func (m *Mover) publish(step membership.Step) {
	now, left := m.g.shard.lastTick, m.g.sender.BytesLeft()
	if step.Action == membership.Verify {
		left = m.bytesToVerify()
	}
	if m.progressAt == 0 {
		m.progressAt, m.leastLeft = now, 0
	}
	if left > 0 && (m.leastLeft == 0 || left < m.leastLeft) {
		m.progressAt, m.leastLeft = now, left
	}
	m.status.Store(&MoveStatus{Step: step, BytesLeft: left, Stalled: now-m.progressAt >= stalledAfter})
}

// noteAppend must see all entries that raft appends. It reports whether they include a configuration entry.
func (m *Mover) noteAppend(entries []*raftpb.Entry) (found bool) {
	if m.logged != nil && len(entries) > 0 && entries[0].GetIndex() <= m.logged.Index() {
		m.logged = nil
	}
	for _, e := range entries {
		if e.GetType() != raftpb.EntryNormal {
			found = true
			m.logged, _ = decodeChange(m.Members().Self(), e.GetIndex(), e.Data) // applyConf rejects a malformed one
		}
	}
	return found
}

// noteApplied must be called when the configuration entry at an index is applied.
func (m *Mover) noteApplied(index uint64) {
	m.progressAt = 0
	m.unconfirmed.Store(true)
	if m.logged != nil && m.logged.Index() <= index {
		m.logged = nil
		m.releaseRequests()
	}
}

// sendHint names the newest entry that is known to be committed: see recovery.HintRecipients.
func (m *Mover) sendHint() {
	g, members := m.g, m.Members()
	m.sinceHint++
	recipients := recovery.HintRecipients(members)
	if m.sinceHint < g.host.cfg.ElectionTicks/2 || len(recipients) == 0 {
		return
	}
	m.sinceHint = 0
	index := max(g.applied.Load(), members.Index())
	if term, err := g.store.Term(index); err == nil {
		for _, id := range recipients {
			g.sendSide(side.Message{Kind: side.Committed, To: id, Term: g.term.Load(), Index: index, LogTerm: term})
		}
	}
}

// handleHint takes a side.Committed or side.Overtaken message. Both are repeated, so it ignores them unless the group is quiescent.
func (m *Mover) handleHint(rn *raft.RawNode, msg side.Message) {
	g, self := m.g, m.Members().Self()
	if g.state == raft.StateLeader || g.presence.Bound(g.host.cfg.Clock.Mono()) || g.jobs.len() > 0 || !g.quiescent() {
		return
	}
	switch recovery.ReactToHint(msg, recovery.HintedLog{Members: m.Members(), Logged: m.logged, Last: g.log.LastIndex(), Term: g.store.Term}) {
	case recovery.Promote:
		// Raft learns the commit index only from a leader, so the sender stands in for one.
		term, commit := g.term.Load(), m.logged.Index()
		_ = rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &msg.From, To: &self, Term: &term, Commit: &commit})
		_ = rn.ForgetLeader()
	case recovery.SetAside:
		m.discardLog(msg.Index+1, "the learner has entries that all voters have lost")
	}
}

// discardLog has a replica resynchronized that may have applied entries which a leader overwrites. Raft cannot undo those.
func (m *Mover) discardLog(index uint64, reason string) {
	g := m.g
	if g.cfg.ID == MetadataGroup {
		if !m.reportedAhead {
			g.logger().Error("all metadata voters have lost entries that this node still has: recover from this node as " +
				"docs/operations/lost-quorum.md describes, or replace it if the cluster has a leader")
		}
		m.reportedAhead = true
		return
	}
	g.suspend(&record.CorruptionError{File: g.cfg.Dir, Index: index, Reason: reason})
	g.damaged.quarantine = true
}

// accepts reports whether a side message may come from its sender. During a move, two replicas may not know each other yet.
func (m *Mover) accepts(msg side.Message) bool {
	return slices.Contains(m.Members().Peers(), msg.From) || msg.Kind != side.Suspect && m.moved()
}
