package replica

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// RecoveryElection describes a suspect replica of this node that has no leader.
type RecoveryElection struct {
	Group GroupID
	// TailOnly says that the replica may lack only unflushed entries, as after a power failure.
	TailOnly bool
	// LearnerAhead is the node of a learner that has stopped the election, because its log must be kept, or 0.
	LearnerAhead uint64
}

// RecoveryElections lists the recovery elections that this node holds, ordered by group. It does no I/O. Any goroutine.
func (h *Host) RecoveryElections() (all []RecoveryElection) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for id, g := range h.groups {
		if g == nil { // it is starting or stopping
			continue
		}
		suspicion := g.recovery.Suspicion()
		if suspicion != 0 && g.leader.Load() == 0 {
			all = append(all, RecoveryElection{id, suspicion == nodedir.TailLost, membership.Node(g.recovery.LearnerAhead())})
		}
	}
	slices.SortFunc(all, func(a, b RecoveryElection) int { return cmp.Compare(a.Group, b.Group) })
	return all
}
