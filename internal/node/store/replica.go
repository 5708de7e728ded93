package store

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
)

// Replica is this node's replica of a Raft group. Until it is Running, only Group, Failed, Fenced, Lost, Emptied, Wiped, Deleted, Sole
// and HasLog may be called.
type Replica struct {
	store       *Store
	id          group.ID
	incarnation Incarnation
	startsAlone bool // the catalog named no other replica when this one was registered
	deleted     atomic.Bool

	predecessor <-chan struct{} // removed of the previous incarnation; nil = there was none
	removed     chan struct{}   // closed when the replica has been stopped and deleted

	started chan struct{}  // closed when the start has succeeded or failed
	raft    *replica.Group // raft, err and retryAt are set before started is closed
	err     error
	retryAt time.Time
}

// Leadership is a group's leader as this node knows it.
type Leadership struct {
	cluster.Hint

	Elected bool // this node is the leader
	Ready   bool // and has applied the entries of earlier terms
}

// Group returns the id of the group.
func (r *Replica) Group() group.ID { return r.id }

// Running reports whether the replica has started.
func (r *Replica) Running() bool { return r.startEnded() && r.err == nil }

// Failed reports whether the start has failed. It is retried with a new Replica.
func (r *Replica) Failed() bool { return r.startEnded() && r.err != nil }

func (r *Replica) startEnded() bool {
	select {
	case <-r.started:
		return true
	default:
		return false
	}
}

// Fenced reports whether the replica has stopped itself to protect its data.
func (r *Replica) Fenced() bool {
	return r.Failed() && errors.As(r.err, new(*replica.FencedError)) || r.Running() && r.raft.Err() != nil
}

// Deleted reports whether the replica has been stopped, because its group was deleted or has moved to other nodes, or because a new
// Replica has replaced it after a storage error.
func (r *Replica) Deleted() bool { return r.deleted.Load() }

// Sole reports whether this is the group's only replica: it is never stale, and no other node can serve in its place.
func (r *Replica) Sole() bool {
	if !r.Running() {
		return r.startsAlone
	}
	return r.raft.Mover().Members().Sole()
}

// Suspect reports whether the replica may have lost data, and cannot vote until it has resynchronized.
func (r *Replica) Suspect() bool { return r.raft.Suspect() }

// Lost reports whether the replica has no log to read: it has failed, is fenced, was emptied, or is a learner that has received nothing.
// One that waits for the end of a storage error is not lost.
func (r *Replica) Lost() bool {
	if r.storageFault() != nil {
		return false
	}
	return r.Failed() || r.Fenced() || r.Emptied() || r.Running() && !r.Serves() && r.raft.Status().LastIndex == 0
}

// HasLog reports whether the replica has entries that it can read. That is not known while it is starting, or during a storage error.
func (r *Replica) HasLog() (has, known bool) {
	known = r.startEnded() && r.storageFault() == nil
	return known && !r.Lost() && r.raft.Status().LastIndex > 0, known
}

// Emptied reports whether the replica is running, but its log was lost with the node's data directory and nothing has been copied back.
func (r *Replica) Emptied() bool { return r.Running() && r.raft.Mover().Lost() }

// Wiped reports whether this was the group's only replica, and its log was lost with its directory or the node's.
func (r *Replica) Wiped() bool { return r.Failed() && errors.Is(r.err, replica.ErrReplicaLost) }

// Frozen reports whether the replica has stopped applying at an entry from a newer release.
func (r *Replica) Frozen() bool { return r.raft.Frozen() }

// DiskFull reports whether a write is waiting for disk space.
func (r *Replica) DiskFull() bool { return r.raft.Status().DiskFull }

// CommitIndex returns the commit index as this replica knows it.
func (r *Replica) CommitIndex() uint64 { return r.raft.Status().Commit }

// AwaitApplied waits until the entry at index has been applied.
func (r *Replica) AwaitApplied(ctx context.Context, index uint64) bool {
	return r.raft.WaitApplied(ctx, index) == nil
}

// Leadership returns the current leader.
func (r *Replica) Leadership() Leadership {
	st := r.raft.Status()
	return Leadership{cluster.Hint{Leader: st.Leader, Term: st.Term}, st.Role == replica.Leader, st.Ready}
}

// PrioritizeElection is [replica.Group.PrioritizeElection].
func (r *Replica) PrioritizeElection() { r.raft.PrioritizeElection() }

// AwaitLeadership is Leadership, but first waits for this node to become ready if it has just been elected.
func (r *Replica) AwaitLeadership(ctx context.Context) Leadership {
	l, self := r.Leadership(), r.store.cfg.Peers.Self()
	if l.Leader == self && !l.Ready {
		_ = r.raft.WaitReady(ctx) // the result is in the state
		l = r.Leadership()
	}
	l.Ready = l.Ready && l.Leader == self
	return l
}

// AwaitLeaderChange waits for a leader that can serve, if the change began within the last period. It returns how long it waited, which
// is at most that period.
func (r *Replica) AwaitLeaderChange(ctx context.Context, period time.Duration) time.Duration {
	if !r.raft.ChangingLeader(period) {
		return 0
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	_ = r.raft.WaitReady(ctx) // the result is in the state
	return time.Since(start)
}

// Follows reports whether the group has other replicas and this one is not the leader.
func (r *Replica) Follows() bool {
	return !r.Sole() && r.Leadership().Leader != r.store.cfg.Peers.Self()
}

// VerifyLeader reports whether a lease or a quorum confirms that this node leads. Without a deadline in ctx it waits for ReadWait.
func (r *Replica) VerifyLeader(ctx context.Context) bool {
	if r.Follows() {
		return false
	}
	if r.store.cfg.Host.HoldsLease(r.raft) {
		return true
	}
	if _, bounded := ctx.Deadline(); !bounded && !r.Sole() { // a sole voter does not wait
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, ReadWait)
		defer cancel()
	}
	return r.raft.VerifyLeader(ctx) == nil
}

// ReadBarrier reports whether this node is the verified leader and has applied everything that is committed.
func (r *Replica) ReadBarrier(ctx context.Context) bool { return r.raft.ReadBarrier(ctx) == nil }

// TransferLeadership makes one attempt to hand over a group that this node leads, and returns the new leader. to = 0 picks a follower.
func (r *Replica) TransferLeadership(ctx context.Context, to uint64) (_ cluster.Hint, err error) {
	self := r.store.cfg.Peers.Self()
	if to == self || to == 0 && r.Sole() {
		return cluster.Hint{Leader: self, Term: r.Leadership().Term}, nil
	}
	if to == 0 {
		if to, err = r.pickTransferee(ctx); err != nil {
			return cluster.Hint{}, err
		}
	}
	err = r.raft.TransferLeader(ctx, to)
	return cluster.Hint{Leader: to, Term: r.Leadership().Term}, err
}

// pickTransferee returns the fittest reachable voter with the longest log.
func (r *Replica) pickTransferee(ctx context.Context) (uint64, error) {
	all, err := r.raft.Progress(ctx)
	peers := r.store.cfg.Peers
	var best replica.Progress
	for _, p := range all {
		if p.Node == peers.Self() || p.Learner || p.Suspect || !p.Active || !peers.Node(p.Node).Connected() {
			continue
		}
		node, rival := peers.Node(p.Node), peers.Node(best.Node)
		if best.Node == 0 || node.FitterThan(rival) || p.Match > best.Match && !rival.FitterThan(node) {
			best = p
		}
	}
	if err == nil && best.Node == 0 {
		err = errors.New("no other node can lead the group")
	}
	return best.Node, err
}
