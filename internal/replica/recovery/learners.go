package recovery

import (
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
)

// A learner cannot win a recovery election, but may have the longest log. It may then have applied entries that every voter has lost, so
// no voter wins until the learner has become a voter or has set its log aside. This file decides between those two and a stop.

// surplus is the entries after the end of the best voter's log, up to the end of the longest log.
type surplus struct{ after, through report }

func (s surplus) contains(o surplus) bool {
	return !s.after.aheadOf(o.after) && !o.through.aheadOf(s.through)
}

// stopForLearners sends a hint to each learner that is ahead of the best voter. ahead is the one with the longest log.
func (m *Machine) stopForLearners(best report, ahead uint64, st Status) {
	c := &m.contact
	// The verdict outlasts the round. Otherwise, if two learners are ahead and one misses the hint, the other would report the log that it
	// has set aside as lost, and that would stop the election.
	found := surplus{best, c.reports[ahead]}
	if best.index > 0 && c.surplusIsDispensable(st) {
		c.surplus = found
	}
	dispensable := c.surplus.contains(found)
	if dispensable && !(st.KeepsLogs && c.overdue) {
		ahead = 0
	}
	m.learnerAhead.Store(ahead)
	// A learner is often an entry ahead when a leader fails. Healthy voters that are merely slow, or wait for an election slot, will
	// elect another, which overwrites that entry in the ordinary way.
	if !c.overdue || best.index == 0 {
		return
	}
	kind := side.Committed // it can prove a promotion, and discards nothing
	if dispensable || st.KeepsLogs {
		kind = side.Overtaken
	}
	for _, id := range st.Electorate {
		if c.reports[id].aheadOf(best) {
			m.replica.Send(side.Message{Kind: kind, To: id, Term: st.Term, Index: best.index, LogTerm: best.term})
		}
	}
}

// surplusIsDispensable reports whether the entries that only learners have may be given up. Otherwise one of them may be the last copy of
// an acknowledged entry:
//
//  1. A move adds the learner D to A, B and C. A and B commit an entry, which reaches D but not C.
//  2. A and B lose their disks.
//  3. C is the best voter, and D is ahead of it with the only copy.
//
// They may be given up in two cases. If no flushed data was lost, they are the tail that a power failure may take. If a single replica
// has failed, an entry that two voters have acknowledged is still on one of them, so the surplus was never acknowledged.
//
// The second case fails where one voter may have committed alone. The assignment shows that, unless the move was canceled; the learner's
// configuration shows it even then:
//
//  1. A group of A, B and C shrinks to A. B is cut off, and misses that.
//  2. A commits an entry, which reaches the demoted C.
//  3. A loses its disk. B is the best voter, and C is ahead of it with the only copy.
//
// It also fails until the intact voter knows that it votes:
//
//  1. A move from A and B to B and C promotes C, which does not learn that this is committed, and demotes A.
//  2. B restarts with an old copy of its directory, and is the only replica that claims to vote.
//  3. Both A and C are ahead of B, with everything that it has lost.
func (e *election) surplusIsDispensable(st Status) bool {
	if !e.lostFlushedData(st) {
		return true
	}
	failed, redundant := len(st.Dead), st.Redundant
	for _, r := range e.reports {
		if r.suspicion() != 0 || r.flags&flagDamaged != 0 {
			failed++
		}
		if r.flags&flagOneVoter != 0 {
			redundant = false
		}
	}
	return failed <= 1 && redundant && e.hasHealthyVoter()
}

// LearnerAhead returns the learner that has stopped the recovery election, because its log is the longest and must be kept, or else 0.
func (m *Machine) LearnerAhead() uint64 { return m.learnerAhead.Load() }

// Reaction is what a replica does about a hint.
type Reaction uint8

// The results of ReactToHint.
const (
	Ignore   Reaction = iota
	Promote           // commit the logged configuration, in which the replica votes
	SetAside          // quarantine the log, and resynchronize
)

// HintedLog is the log of a replica that has received a hint.
type HintedLog struct {
	Members *membership.Config
	Logged  *membership.Config // of a configuration entry that is not known to be committed, or nil
	Last    uint64
	Term    func(index uint64) (uint64, error)
}

// ReactToHint evaluates a side.Committed or side.Overtaken message, for a replica that has no leader.
func ReactToHint(hint side.Message, log HintedLog) Reaction {
	self := log.Members.Self()
	switch {
	case log.Logged != nil && log.Logged.IsVoter(self) && log.provesPromotion(hint):
		return Promote
	case hint.Kind == side.Overtaken && !log.Members.IsVoter(self) && log.Last != 0:
		return SetAside
	}
	return Ignore
}

// provesPromotion reports whether a hint shows that the logged configuration entry is committed, or is about to be.
//
// Committed may name an entry after the end of this log. If the last entry has the same term, one leader wrote both, and this log is a
// prefix of the sender's:
//
//  1. A move from A and B to B and C promotes C, which restarts before it learns that this is committed.
//  2. A and B commit the demotion of A, and B loses its disk.
//  3. No replica knows that it votes. Only A can tell C, and all it can name is the demotion, which C lacks.
//
// Overtaken names the last entry of the best voter. Configuration entries are flushed, so if that entry is older, no voter has the
// promotion. Otherwise this replica may have acknowledged writes as a voter, and must compete in the election: also if the voter's last
// entry is not in this log, because a deposed leader wrote it.
func (l HintedLog) provesPromotion(hint side.Message) bool {
	promotion := l.Logged.Index()
	if hint.Kind == side.Committed {
		term, err := l.Term(min(hint.Index, l.Last))
		return err == nil && term == hint.LogTerm && promotion <= min(hint.Index, l.Last)
	}
	term, err := l.Term(promotion)
	return err == nil && (term < hint.LogTerm || term == hint.LogTerm && promotion <= hint.Index)
}

// HintRecipients returns the replicas that a replica without a leader tells which entry is committed. That resolves a deadlock: a learner
// whose promotion is committed, but which has not learned that, may have the longest log. It then neither campaigns nor grants the vote
// that the other voters need. Learners send the hint too, since a demoted voter may be the only one that knows.
func HintRecipients(members *membership.Config) []uint64 {
	if members.Epoch() == 0 {
		return nil
	}
	return members.OtherVoters()
}
