package replica

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/replica/membership"
)

// demotion keeps every acknowledged entry on a quorum of the voters while an odd number of them shrinks by one.
//
// Of three voters, the leader and the one that leaves can commit entries, and the demotion itself, without the third. The leader would
// then be the only voter that has them. So it holds new requests, proposes the demotion once a quorum of the remaining voters has its
// whole log, and releases the requests when that is applied. It holds nothing while those voters lag.
type demotion struct {
	replica uint64 // the voter for whose demotion requests are held; 0 = none are

	keepsUp  bool // the remaining voters reached the previous goal in time
	goal     uint64
	deadline time.Duration
}

// observe reports whether the remaining voters, which have the log up to match, store committed entries within maxLag.
func (d *demotion) observe(match, commit uint64, now, maxLag time.Duration) bool {
	if late := now >= d.deadline; late || match >= d.goal {
		d.keepsUp, d.goal, d.deadline = !late || match >= commit, commit, now+maxLag
	}
	return d.keepsUp
}

// prepareDemotion holds requests until the next tick, unless the remaining voters lag. It returns the step to report.
func (m *Mover) prepareDemotion(rn *raft.RawNode, step membership.Step) membership.Step {
	g := m.g
	if !m.demotion.observe(m.remainingMatch(rn, step.Replica), g.commit.Load(), g.shard.lastTick, g.host.cfg.electionTimeout()/2) {
		return membership.Step{Action: membership.AwaitQuorum}
	}
	m.demotion.replica = step.Replica
	return step
}

// advanceDemotion proposes the prepared demotion once that is safe. Raft's Ready must have been collected.
func (m *Mover) advanceDemotion(rn *raft.RawNode) {
	if id := m.demotion.replica; id != 0 && m.logged == nil && m.remainingMatch(rn, id) >= m.g.lastIndex() {
		m.execute(rn, membership.Step{Action: membership.Demote, Replica: id}, m.assignment.Load())
	}
}

// holdsRequests reports whether requests wait for a change of the voters.
func (m *Mover) holdsRequests() bool { return m.demotion.replica != 0 || m.addsSecondVoter }

// releaseRequests ends the hold.
func (m *Mover) releaseRequests() {
	if m.holdsRequests() {
		m.demotion.replica = 0
		m.addsSecondVoter = false
		m.g.shard.touch(m.g)
	}
}

func (m *Mover) remainingMatch(leader *raft.RawNode, leaving uint64) uint64 {
	return m.Members().MatchWithout(leaving, matchIndexes(leader))
}

// matchIndexes returns the last index that each replica has acknowledged.
func matchIndexes(leader *raft.RawNode) map[uint64]uint64 {
	matches := map[uint64]uint64{}
	leader.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) { matches[id] = pr.Match })
	return matches
}
