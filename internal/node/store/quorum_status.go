package store

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// QuorumStatus is a group as its leader knows it. Nodes exchange it as JSON.
type QuorumStatus struct {
	Leader       uint8
	Term, Commit uint64
	Replicas     []QuorumReplica // including the leader, by id
}

// QuorumReplica is the progress of one replica.
type QuorumReplica struct {
	ID             uint8
	Match          uint64 // its newest index; 0 = unknown
	Learner, Alive bool
}

// QuorumStatus fails with status 58 unless this node is the confirmed leader.
func (r *Replica) QuorumStatus(ctx context.Context) (QuorumStatus, error) {
	peers := r.store.cfg.Peers
	status := QuorumStatus{Leader: uint8(peers.Self() - 1), Term: r.Leadership().Term, Commit: r.CommitIndex()}
	progress, err := r.raft.Progress(ctx)
	if err != nil || !r.VerifyLeader(ctx) {
		return QuorumStatus{}, wire.ErrTransientNotAccepted
	}
	for _, p := range progress {
		if p.Node == peers.Self() { // its own write may end after a follower's
			p.Match = r.raft.Status().LastIndex
		}
		status.Replicas = append(status.Replicas, QuorumReplica{
			ID: uint8(p.Node - 1), Match: p.Match, Learner: p.Learner, Alive: peers.Node(p.Node).Responds(),
		})
	}
	return status, nil
}
