package recovery

import (
	"maps"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// follower is what a leader knows of a replica that has declared itself suspect during its term.
type follower struct {
	suspect bool   // as of its last message
	nonce   uint64 // of the contact for which its progress was reset
	pending *confirmation
}

// confirmation collects the voters that know of no newer term, before a replica that has lost its votes is given its goal.
type confirmation struct {
	nonce, goal uint64
	voters      map[uint64]bool
}

// handleSuspect answers a suspect follower's request for a goal.
func (m *Machine) handleSuspect(msg side.Message, st Status) {
	f := m.followers[msg.From]
	if f == nil {
		if m.followers == nil {
			m.followers = map[uint64]*follower{}
		}
		f = &follower{}
		m.followers[msg.From] = f
	}
	f.suspect = true
	// Once per contact: the request is repeated until it is answered, and each reset restarts replication.
	if f.nonce != msg.Nonce && !m.replica.ResetProgress(msg.From) {
		return // the follower asks the next leader
	}
	f.nonce = msg.Nonce
	if m.Truncated() {
		return
	}
	if nodedir.Suspicion(msg.Flags)&nodedir.VotesLost == 0 {
		m.replica.Send(side.Message{Kind: side.Goal, To: msg.From, Nonce: msg.Nonce, Term: st.LeadTerm, Index: st.LastIndex})
		return
	}
	// The follower may have helped to elect another leader, so this one must prove its leadership without it.
	if f.pending == nil || f.pending.nonce != msg.Nonce {
		f.pending = &confirmation{nonce: msg.Nonce, goal: st.LastIndex, voters: map[uint64]bool{st.Members.Self(): true}}
	}
	for _, id := range st.Members.OtherVoters() {
		if id != msg.From && !f.pending.voters[id] {
			m.replica.Send(side.Message{Kind: side.Confirm, To: id, Nonce: msg.Nonce, Term: st.LeadTerm})
		}
	}
	m.sendConfirmedGoal(msg.From, f.pending, st)
}

func (m *Machine) handleConfirmed(msg side.Message, st Status) {
	for id, f := range m.followers {
		if c := f.pending; c != nil && c.nonce == msg.Nonce && id != msg.From {
			c.voters[msg.From] = true
			m.sendConfirmedGoal(id, c, st)
		}
	}
}

// sendConfirmedGoal sends the goal if every possible quorum includes a voter that has confirmed.
func (m *Machine) sendConfirmedGoal(to uint64, c *confirmation, st Status) {
	maps.DeleteFunc(c.voters, func(id uint64, _ bool) bool { return !st.Members.IsVoter(id) }) // demoted since
	if len(c.voters)+st.Members.Quorum() > len(st.Members.Voters()) {
		m.replica.Send(side.Message{Kind: side.Goal, To: to, Nonce: c.nonce, Term: st.LeadTerm, Index: c.goal})
	}
}

// FollowerSuspect reports whether a follower was suspect when the leader last heard from it. It could not take over the leadership.
// Followers do not announce their recovery: see Probe.
func (m *Machine) FollowerSuspect(id uint64) bool {
	return m.followers[id] != nil && m.followers[id].suspect
}

// Probe asks a suspect follower whether it has recovered.
func (m *Machine) Probe(id uint64) {
	if m.FollowerSuspect(id) {
		term := m.replica.Status().LeadTerm
		m.replica.Send(side.Message{Kind: side.Inquire, To: id, Flags: uint8(m.Suspicion()), Nonce: m.followers[id].nonce, Term: term})
	}
}

// handleProbeReply ignores replies from before the follower's latest contact, which say nothing about its present state.
func (m *Machine) handleProbeReply(msg side.Message) {
	if f := m.followers[msg.From]; f != nil && msg.Nonce == f.nonce && msg.Flags&^(flagHasLeader|flagNonVoter) == 0 {
		f.suspect = false
	}
}

// ForgetFollowers must be called when the replica loses the leadership.
func (m *Machine) ForgetFollowers() {
	m.followers = nil
	m.loss.truncated = false
}

// ResetProgress makes raft forget what a replica has acknowledged, and reports whether that was possible. Progress never decreases
// within a term, but an added member starts from zero. So the replica is removed and added again, locally and between two messages.
//
// Meanwhile raft commits by the remaining voters, which must not commit more than the full set would. With an odd number the quorum
// stays the same: two of three or of two. With an even number it shrinks by one, so the most advanced follower is removed first: whatever
// two of the other three have, it has too. With two voters the leader would be left alone, so it has to step down instead.
//
// A new election, or a change through the log, would need a healthy quorum without this replica. There may be none for a long time,
// for example while another replica downloads a snapshot.
func ResetProgress(leader *raft.RawNode, members *membership.Config, node uint64) bool {
	progress := leader.Status().Progress
	removed, add := []uint64{node}, raftpb.ConfChangeAddNode
	switch voters := len(members.Voters()); {
	case members.Joint():
		return false
	case members.IsLearner(node):
		add = raftpb.ConfChangeAddLearnerNode
	case voters == 2:
		return false
	case voters%2 == 0:
		for _, id := range members.OtherVoters() {
			if progress[id].Match > progress[removed[0]].Match {
				removed = []uint64{id, node}
			}
		}
	}
	for _, kind := range [...]raftpb.ConfChangeType{raftpb.ConfChangeRemoveNode, add} {
		for _, id := range removed {
			leader.ApplyConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: kind.Enum(), NodeId: &id}}})
		}
	}
	return true
}
