package recovery

import (
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// Flags of a side.Report. The other bits hold the sender's suspicion.
const (
	flagOneVoter  = 1 << 4 // it is a learner, and knows a configuration with a single voter; see electionReport
	flagNonVoter  = 1 << 5 // it cannot win
	flagDamaged   = 1 << 6
	flagHasLeader = 1 << 7
)

// election is one replica's view of a recovery election.
type election struct {
	sinceStart    int // ticks since the last round started
	sinceCampaign int // ticks
	reports       map[uint64]report
	winner        uint64     // the only replica that may be voted for, 0 = none
	validFor      int        // ticks until winner expires
	casualties    casualties // as of the round that named winner; see loss.go

	// due is set once a campaign was due since a leader was last known: another replica has requested a vote, or it was this one's turn.
	due bool
	// overdue is set if that happened before the current round, so that the campaign has had its chance.
	overdue bool
	// surplus is the newest range of entries that was found to be dispensable.
	surplus surplus
}

func (e *election) isWinner(id uint64) bool { return e.winner != 0 && e.winner == id }

// allowRequest reports whether a candidate's vote request may be considered.
func (e *election) allowRequest(candidate uint64) bool {
	e.due = true
	return e.isWinner(candidate)
}

func (e *election) tick() {
	e.sinceStart++
	e.sinceCampaign++
	if e.validFor > 0 {
		if e.validFor--; e.validFor == 0 {
			e.winner = 0
		}
	}
}

// lostFlushedData reports whether a replica has lost more than its tail, or is dead.
func (e *election) lostFlushedData(st Status) bool {
	for _, r := range e.reports {
		if r.suspicion()&(nodedir.VotesLost|nodedir.LogLost) != 0 || r.flags&flagDamaged != 0 {
			return true
		}
	}
	return len(st.Dead) > 0
}

// hasHealthyVoter reports whether a replica could campaign in an ordinary election.
func (e *election) hasHealthyVoter() bool {
	for _, r := range e.reports {
		if r.flags == 0 {
			return true
		}
	}
	return false
}

// report is what a replica says about its log.
type report struct {
	term, index uint64 // of its last entry
	flags       uint8
}

func (r report) suspicion() nodedir.Suspicion {
	return nodedir.Suspicion(r.flags) & (nodedir.TailLost | nodedir.VotesLost | nodedir.LogLost)
}

// aheadOf reports whether r's log ends later than o's, by raft's order of logs.
func (r report) aheadOf(o report) bool {
	return r.term > o.term || r.term == o.term && r.index > o.index
}

// beats reports whether r is the better candidate: by raft's order of logs, then by being undamaged.
func (r report) beats(o report) bool {
	return r.aheadOf(o) || !o.aheadOf(r) && r.flags&flagDamaged < o.flags&flagDamaged
}

// startElection requests a report from the electorate.
func (m *Machine) startElection() {
	c, st := &m.contact, m.replica.Status()
	if st.State == raft.StateFollower && st.Leader != 0 {
		m.replica.ForgetLeader() // otherwise raft rejects the vote requests that follow
	}
	m.nonce++
	c.nonce, c.sinceStart, c.reports = m.nonce, 0, map[uint64]report{}
	c.overdue = c.due
	for _, id := range st.Electorate {
		m.replica.Send(side.Message{Kind: side.Inquire, To: id, Flags: uint8(m.Suspicion()), Nonce: c.nonce, Term: st.Term})
	}
	m.decideElection(st) // there may be no other replica to ask
}

func (m *Machine) ownReport(st Status) (report, error) {
	term, damaged, err := m.replica.DescribeLog(st.LogIndex)
	r, leader := report{term, st.LogIndex, uint8(m.Suspicion())}, st.Leader
	if m.Suspicion() != 0 && st.State != raft.StateLeader {
		leader = m.contact.leader
	}
	// A provisional sole voter that has lost its whole log would restart the group from nothing.
	if c := st.Members; !c.IsVoter(c.Self()) || c.Provisional() && st.LogIndex == 0 && m.Suspicion()&nodedir.LogLost != 0 {
		r.flags |= flagNonVoter // raft never times out the leader of a learner, so that says nothing
	} else if leader != 0 && !st.Suspended {
		r.flags |= flagHasLeader
	}
	if st.Lost {
		r.flags |= flagNonVoter
	}
	if damaged {
		r.flags |= flagDamaged
	}
	return r, err
}

// electionReport is ownReport with flagOneVoter. Only a recovery election gets that flag, because older releases take any unknown flag in
// the reply to another inquiry for a suspicion.
func (m *Machine) electionReport(st Status) (report, error) {
	r, err := m.ownReport(st)
	oneVoter := len(st.Members.Voters()) == 1 || st.Logged != nil && len(st.Logged.Voters()) == 1
	if oneVoter && !st.Members.IsVoter(st.Members.Self()) {
		r.flags |= flagOneVoter
	}
	return r, err
}

func (m *Machine) sendReport(request side.Message, st Status) {
	describe := m.ownReport
	if request.Flags != 0 { // the sender is suspect
		describe = m.electionReport
	}
	r, err := describe(st)
	if err != nil {
		return
	}
	m.replica.Send(side.Message{
		Kind: side.Report, To: request.From, Flags: r.flags, Nonce: request.Nonce, Term: st.Term, Index: r.index, LogTerm: r.term,
	})
}

func (m *Machine) handleReport(msg side.Message, st Status) {
	c := &m.contact
	c.reports[msg.From] = report{msg.LogTerm, msg.Index, msg.Flags}
	if msg.Flags&flagHasLeader != 0 {
		c.due = false
		c.overdue = false
		m.learnerAhead.Store(0)
	}
	m.decideElection(st)
}

// decideElection names the winner: once the electorate has answered and none knows a leader, the voter with the longest log wins.
//
// It does not matter whether the healthy voters look like a quorum, because this replica counts by a configuration that may be outdated:
//
//  1. A, B and C vote. A is cut off, and misses that it is demoted.
//  2. C loses its disk, and now knows only the founders.
//  3. To C, A and B are a healthy quorum. But B has the longer log, so A cannot win, and B needs the vote of C.
//
// If the healthy voters are a quorum, they lose nothing by this rule. They still hold their own election, and the longest log has every
// entry that they have committed.
func (m *Machine) decideElection(st Status) {
	c, self := &m.contact, st.Members.Self()
	own, err := m.electionReport(st)
	if err != nil {
		return
	}
	c.reports[self] = own
	if !c.complete(st) {
		return
	}
	winner := c.longest(st, func(r report) bool { return r.flags&flagNonVoter == 0 })
	best := c.reports[winner]
	ahead := c.longest(st, func(r report) bool { return r.aheadOf(best) })
	m.allEmpty.Store(winner == 0 && ahead == 0)
	// When a node with thousands of leaders loses power and returns at once, the healthy voters campaign a few groups at a time. Its own
	// replicas would all campaign together, and overload the cluster. Without a healthy voter, no other election competes for the time.
	waits := winner == self && c.hasHealthyVoter() && !m.replica.ClaimSlot()
	if winner == self && !waits {
		c.due = true
	}
	if ahead != 0 {
		m.stopForLearners(best, ahead, st)
		return
	}
	m.learnerAhead.Store(0)
	if winner == 0 || waits {
		return
	}
	c.winner, c.validFor = winner, 3*m.electionTicks
	c.casualties = countCasualties(c.reports, st.Dead)
	// A campaign is not disturbed while slow disks store its votes. Raft's clock stands still, so only this repeats one that has failed.
	if winner == self && (st.State != raft.StateCandidate || c.sinceCampaign >= 3*m.electionTicks) {
		c.sinceCampaign = 0
		m.replica.Campaign()
	}
}

// complete reports whether all replicas that matter have answered, and none knows a leader. A missing voter may have the only copy of an
// acknowledged entry. If a leader exists, recovery goes through it.
//
// A learner that is being removed may be gone for good, and matters only after a loss of flushed data:
//
//  1. A, the only voter, promotes B, and they commit entries.
//  2. The move is canceled, and A restarts with an old copy of its directory.
//  3. To A, B is a learner that leaves. But only B has those entries.
func (e *election) complete(st Status) bool {
	for _, id := range st.participants() {
		r, answered := e.reports[id]
		if !answered && slices.Contains(st.Leaving, id) && !e.lostFlushedData(st) {
			continue
		}
		if !answered || r.flags&flagHasLeader != 0 {
			return false
		}
	}
	return true
}

// longest returns the replica with the best log of those that have answered and are eligible, or 0. The lower ID breaks ties, so that
// the same reports give the same result everywhere.
func (e *election) longest(st Status, eligible func(report) bool) (found uint64) {
	var best report
	for _, id := range st.participants() {
		r, answered := e.reports[id]
		if answered && eligible(r) && (found == 0 || r.beats(best) || !best.beats(r) && id < found) {
			found = id
			best = r
		}
	}
	return found
}

// participants returns the local replica and its electorate.
func (st Status) participants() []uint64 {
	return append([]uint64{st.Members.Self()}, st.Electorate...)
}

// AllEmpty reports whether the last round of the recovery election found no replica that can lead, and no learner with a log.
func (m *Machine) AllEmpty() bool { return m.allEmpty.Load() }
