package store

import (
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// QuorumLost reports whether too few of the group's voters are alive to elect a leader, so that waiting for one is pointless.
func (r *Replica) QuorumLost() bool {
	members, alive := r.raft.Mover().Members(), 0
	for _, id := range members.Voters() {
		if r.store.cfg.Peers.Alive(membership.Node(id)) {
			alive++
		}
	}
	return alive < members.Quorum()
}

// CutOff reports whether the metadata group may be working without this node: a majority of its voters cannot be reached at all, a peer
// has a leader that this node misses, or the replica is LeftBehind. A node that refuses connections or hangs is not unreachable.
func (r *Replica) CutOff() bool {
	if r.LeftBehind() {
		return true
	}
	peers, members, unreachable := r.store.cfg.Peers, r.raft.Mover().Members(), 0
	for _, id := range members.Voters() {
		if node := membership.Node(id); peers.Unreachable(node) && !peers.Alive(node) {
			unreachable++
		}
	}
	leader := r.Leadership().Leader
	return (unreachable >= members.Quorum() || peers.MissesLeader()) && (leader == 0 || leader == peers.Self() || !peers.Alive(leader))
}

// LeftBehind reports whether a majority of the group's voters works without this replica, because its disk hangs or is full. If the others
// are full too, they commit nothing that it lacks.
func (r *Replica) LeftBehind() bool {
	if st := r.raft.Status(); st.DiskFull && st.Applied < st.Commit && !r.Sole() {
		return true
	}
	return r.store.Condition(r.store.cfg.Peers.Self()).Has(health.DiskHung) && r.quorumResponds()
}

// quorumResponds reports whether a majority of the group's voters is connected, and has disks that keep up. It does not ask who is alive,
// which a node cannot tell while its shards hang.
func (r *Replica) quorumResponds() bool {
	members, responding := r.raft.Mover().Members(), 0
	for _, id := range members.Voters() {
		if node := membership.Node(id); r.store.cfg.Peers.Up(node) && !r.store.Condition(node).Stalled() {
			responding++
		}
	}
	return responding >= members.Quorum()
}
