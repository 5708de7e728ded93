package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/recovery"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// This file performs the I/O for package recovery: it steps raft, and writes suspicions to the node's directory.

// Suspect reports whether the replica is suspect: it follows, but cannot vote yet. The node's table learns of a suspicion before the
// replica does, and may drop one that the replica keeps until it has recovered, if the group turns out to be newer than the loss.
func (g *Group) Suspect() bool {
	return g.recovery.Suspicion() != 0 || g.host.dir.Suspects.Of(g.cfg.ID) != 0
}

// markSuspect makes the replica suspect. The suspicion is stored in the background: after a crash the same cause is found again.
func (g *Group) markSuspect(more nodedir.Suspicion, reason string) {
	if g.members.Load().Sole() || g.recovery.Suspicion()&more == more {
		return
	}
	g.logger().Warn("replica is suspect and cannot vote until it has resynchronized", "reason", reason)
	g.recovery.Raise(more)
	g.host.addSuspicion(g.cfg.ID, g.recovery.Suspicion())
	g.presence.Resign() // wakes a sleeping leader, which must resynchronize it
	if g.phase == phaseReplicating && g.state == raft.StateLeader {
		g.stepDown()
	}
}

// stepDown ends the leadership.
func (g *Group) stepDown() {
	if others := g.members.Load().Peers(); len(others) > 0 {
		g.enterTerm(g.term.Load()+1, others[0])
		g.shard.touch(g)
	}
}

// enterTerm makes this replica a follower without a leader in a newer term. Raft has no call for that, but a member's response from that
// term has the effect.
func (g *Group) enterTerm(term, from uint64) {
	to := g.members.Load().Self()
	_ = g.rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: &from, To: &to, Term: &term})
}

// isPremature reports whether a message is a report that the recovery election must not count yet. Inquiries are repeated.
//
// The metadata group learns its assignment from the node tables of its peers, and must know all of them before it decides:
//
//  1. A is stopped, and D replaces it as a voter. C and D commit an entry without B.
//  2. C loses its disk, and takes the table of A, which does not name D.
//  3. A and B answer. Without B's table, C would elect B, although only D has that entry.
func (g *Group) isPremature(m side.Message) bool {
	electing := m.Kind == side.Report && g.state != raft.StateLeader
	return electing && g.cfg.KnowsTableOf != nil && !g.cfg.KnowsTableOf(membership.Node(m.From))
}

// recoveryPort implements recovery.Replica for a group.
type recoveryPort Group

func (p *recoveryPort) Status() recovery.Status {
	st := recovery.Status{
		Members: p.members.Load(), State: p.state, Leader: p.leader.Load(), Term: p.term.Load(), VoteTerm: p.vote.Term, LeadTerm: p.leadTerm,
		LogIndex: p.log.LastIndex(), LastIndex: (*Group)(p).lastIndex(), Suspended: p.phase == phaseSuspended,
		Lost: p.files.lost(p.log), Logged: p.mover.logged, KeepsLogs: p.cfg.ID == MetadataGroup, Commit: p.commit.Load(),
		Complete: p.admits && !p.truncated,
	}
	st.Assign(p.mover.assignment.Load())
	return st
}

func (p *recoveryPort) DescribeLog(index uint64) (term uint64, damaged bool, err error) {
	term, err = p.store.Term(index)
	return term, p.phase == phaseSuspended || (*Group)(p).lacksOldest() != nil, err
}

func (p *recoveryPort) Send(m side.Message) {
	if g := (*Group)(p); m.Kind == side.Report && m.Nonce == inquiryNonce && g.mayHaveCached() {
		g.confirmCopy(m)
	} else {
		g.sendSide(m)
	}
}

func (p *recoveryPort) ForgetLeader() { _ = p.rn.ForgetLeader() } // a local message, which cannot be rejected

func (p *recoveryPort) ClaimSlot() bool {
	return !(*Group)(p).isPartition() || p.presence.ClaimSlot(p.host.cfg.Clock.Mono())
}

// Campaign has the rules for the winner of a recovery election. For other elections see presence/campaign.go.
func (p *recoveryPort) Campaign() {
	g := (*Group)(p)
	if g.jobs.len() == 0 && !g.host.leaving.Load() && !g.onlyFollows() && !g.presence.Bound(g.host.cfg.Clock.Mono()) {
		g.campaign()
	}
}

func (p *recoveryPort) ResetProgress(node uint64) bool {
	if p.rn.Status().Progress[node].Match == 0 {
		return true // a new leader knows nothing yet
	}
	if !recovery.ResetProgress(p.rn, p.members.Load(), node) {
		(*Group)(p).stepDown()
		return false
	}
	p.files.logger().Info("reset the replication progress of a suspect replica", "node", membership.Node(node))
	return true
}

func (p *recoveryPort) Clear(known nodedir.Suspicion, goal uint64) bool {
	g := (*Group)(p)
	if g.host.dir.Votes.Get(g.cfg.ID).Term < g.vote.Term {
		g.storeAdoptedTerm() // or the next start finds the log ahead of the votes, and the replica is suspect again
		return false
	}
	if g.cfg.ID == MetadataGroup {
		g.host.dir.Suspects.SetBound(goal)
	}
	g.host.suspicions.put(suspicionNote{g: g, known: known})
	return true
}

// suspicionNote asks the suspicion writer to clear what is known against a group. Without a group it only has the table written.
type suspicionNote struct {
	g         *Group
	known     nodedir.Suspicion
	dismissed bool        // see nodedir.Recovered
	saved     func(error) // of a note without a group: it gets the outcome of the write; may be nil
}

// addSuspicion records a suspicion, and has it written in the background. Any goroutine.
func (h *Host) addSuspicion(id GroupID, s nodedir.Suspicion) {
	h.dir.Suspects.Add(id, s)
	h.suspicions.put(suspicionNote{})
}

// storeSuspicions writes the table of suspicions, and tells each cleared group the outcome.
func (h *Host) storeSuspicions(notes []suspicionNote) {
	sound := make([]nodedir.Recovered, 0, len(notes))
	var waiting []func(error)
	for _, n := range notes {
		if n.saved != nil {
			waiting = append(waiting, n.saved)
		}
	}
	notes = slices.DeleteFunc(notes, func(n suspicionNote) bool { return n.g == nil })
	for _, n := range notes {
		if n.g.Err() != nil {
			n.known = 0 // a flush may have failed since the note was queued, and that suspicion must stay
		}
		sound = append(sound, nodedir.Recovered{Group: n.g.cfg.ID, Known: n.known, Dismissed: n.dismissed})
	}
	outcomes := h.dir.Suspects.Clear(sound)
	if len(waiting) > 0 {
		err := h.dir.Suspects.Save() // it writes nothing unless that write has failed, or the table has changed since
		for _, saved := range waiting {
			saved(err)
		}
	}
	for i, err := range outcomes {
		g := notes[i].g
		g.shard.do(func(s *shard) {
			s.touch(g) // an installation may have waited for this
			switch recovered := g.recovery.Cleared(err == nil); {
			case err != nil:
				g.logger().Warn("failed to record that a suspect replica has recovered", "error", err)
			case recovered:
				g.logger().Info("suspect replica has recovered")
				g.changes.notify()
			case g.recovery.Suspicion() != 0:
				h.addSuspicion(g.cfg.ID, g.recovery.Suspicion())
			}
		})
	}
}
