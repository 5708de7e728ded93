package recovery

import (
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// Flags of a side.Report. The other bits hold the sender's suspicion.
const (
	flagNonVoter  = 1 << 5 // it cannot win
	flagDamaged   = 1 << 6
	flagHasLeader = 1 << 7
)

// maxRefusals is the number of vote requests that a suspect replica ignores before it holds a recovery election although a quorum looks
// healthy. It counts the quorum by its own configuration, which is outdated if it has lost or missed a change. The others may then be
// unable to elect a leader without it.
const maxRefusals = 10

// election is one replica's view of a recovery election.
type election struct {
	sinceStart    int // ticks since the last round started
	sinceCampaign int // ticks
	reports       map[uint64]report
	winner        uint64 // the only replica that may be voted for, 0 = none
	validFor      int    // ticks until winner expires
	casualties    int    // as of the round that named winner; see loss.go
	deferred      bool   // all have answered once since a leader was last known, and a quorum looked healthy
	refusals      int    // vote requests that were ignored since then; meanwhile the node learns the newest assignment from its peers
}

func (e *election) isWinner(id uint64) bool { return e.winner != 0 && e.winner == id }

// allowRequest reports whether a candidate's vote request may be considered.
func (e *election) allowRequest(candidate uint64) bool {
	if e.isWinner(candidate) {
		return true
	}
	if e.deferred {
		e.refusals++
	}
	return false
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

// lostFlushedData reports whether a replica has lost more than its tail. It may then have forgotten that a learner was promoted.
func (e *election) lostFlushedData() bool {
	for _, r := range e.reports {
		if nodedir.Suspicion(r.flags)&(nodedir.VotesLost|nodedir.LogLost) != 0 || r.flags&flagDamaged != 0 {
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

// beats reports whether r is the better candidate: by raft's order of logs, then by being undamaged.
func (r report) beats(o report) bool {
	if r.term != o.term {
		return r.term > o.term
	}
	return r.index > o.index || r.index == o.index && r.flags&flagDamaged < o.flags&flagDamaged
}

// startElection requests a report from the electorate.
func (m *Machine) startElection() {
	c, st := &m.contact, m.replica.Status()
	if st.State == raft.StateFollower && st.Leader != 0 {
		m.replica.ForgetLeader() // otherwise raft rejects the vote requests that follow
	}
	m.nonce++
	c.nonce, c.sinceStart, c.reports = m.nonce, 0, map[uint64]report{}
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

func (m *Machine) sendReport(request side.Message, st Status) {
	if r, err := m.ownReport(st); err == nil {
		m.replica.Send(side.Message{
			Kind: side.Report, To: request.From, Flags: r.flags, Nonce: request.Nonce, Term: st.Term, Index: r.index, LogTerm: r.term,
		})
	}
}

func (m *Machine) handleReport(msg side.Message, st Status) {
	m.contact.reports[msg.From] = report{msg.LogTerm, msg.Index, msg.Flags}
	if msg.Flags&flagHasLeader != 0 {
		m.contact.deferred = false
		m.contact.refusals = 0
	}
	m.decideElection(st)
}

// decideElection names the winner once the electorate has answered: without a leader, and unless a healthy quorum elects one, it is the
// voter with the longest log.
func (m *Machine) decideElection(st Status) {
	c, self := &m.contact, st.Members.Self()
	own, err := m.ownReport(st)
	if err != nil {
		return
	}
	c.reports[self] = own
	var best report
	healthy, winner := 0, uint64(0)
	for _, id := range append([]uint64{self}, st.Electorate...) {
		r, answered := c.reports[id]
		if !answered && slices.Contains(st.Leaving, id) && !c.lostFlushedData() {
			continue
		}
		// A missing voter may have the only copy of an acknowledged entry. If a leader exists, recovery goes through it.
		if !answered || r.flags&flagHasLeader != 0 {
			return
		}
		if r.flags == 0 && st.Members.IsVoter(id) {
			healthy++
		}
		// The lower ID breaks ties, so that the same reports give the same winner everywhere.
		if r.flags&flagNonVoter == 0 && (winner == 0 || r.beats(best) || !best.beats(r) && id < winner) {
			best, winner = r, id
		}
	}
	// Without a winner no replica can lead, and an operator must know whether a learner has a log.
	m.allEmpty.Store(winner == 0 && !m.stopForLearners(report{}, st))
	if winner == 0 {
		return
	}
	// A quorum that looks healthy probably has every committed entry, so a corrupt log never wins against it.
	quorumLooksHealthy := healthy >= largestQuorum(st) && st.Members.IsVoter(self)
	if quorumLooksHealthy && (c.refusals < maxRefusals || best.flags&flagDamaged != 0) {
		c.deferred = true
		return
	}
	if m.stopForLearners(best, st) {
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

// largestQuorum is the quorum if every dead replica is a voter. This replica may have missed their promotion, and they cannot report it.
func largestQuorum(st Status) int {
	voters := len(st.Members.Voters())
	for _, id := range st.Dead {
		if !st.Members.IsVoter(id) {
			voters++
		}
	}
	return voters/2 + 1
}

// stopForLearners reports whether a learner's log is ahead of the best voter's, and tells each such learner. It may have applied entries
// that every voter has lost, so it must become a voter or discard its log before any voter wins. If no voter has any entry, its log is the
// only copy and is left alone.
func (m *Machine) stopForLearners(best report, st Status) bool {
	self, longest, ahead := st.Members.Self(), report{}, uint64(0)
	// An emptied voter that joined after the founders does not know that it votes, and may be the only replica that holds an election.
	tells := st.Members.IsVoter(self) || st.LogIndex == 0 && m.Suspicion()&nodedir.LogLost != 0
	for _, id := range append([]uint64{self}, st.Electorate...) {
		r := report{term: m.contact.reports[id].term, index: m.contact.reports[id].index}
		if !r.beats(report{term: best.term, index: best.index}) {
			continue
		}
		if r.beats(longest) {
			longest, ahead = r, id
		}
		if id != self && best.index > 0 && tells {
			m.replica.Send(side.Message{Kind: side.Overtaken, To: id, Term: st.Term, Index: best.index, LogTerm: best.term})
		}
	}
	m.learnerAhead.Store(ahead)
	return ahead != 0
}

// LearnerAhead returns the learner with the longest log if learners have stopped the last round of the recovery election, or else 0.
func (m *Machine) LearnerAhead() uint64 { return m.learnerAhead.Load() }

// AllEmpty reports whether the last round of the recovery election found no replica that can lead, and no learner with a log.
func (m *Machine) AllEmpty() bool { return m.allEmpty.Load() }
