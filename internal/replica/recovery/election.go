package recovery

import (
	"go.etcd.io/raft/v3"

	"github.com/whippetmq/whippet/internal/replica/side"
)

// Flags of a side.Report. The other bits hold the sender's suspicion.
const (
	flagDamaged   = 1 << 6
	flagHasLeader = 1 << 7
)

// election is one replica's view of a recovery election.
type election struct {
	sinceStart int // ticks since the last round started
	reports    map[uint64]report
	winner     uint64 // the only replica that may be voted for, 0 = none
	validFor   int    // ticks until winner expires
}

func (e *election) isWinner(id uint64) bool { return e.winner != 0 && e.winner == id }

func (e *election) tick() {
	e.sinceStart++
	if e.validFor > 0 {
		if e.validFor--; e.validFor == 0 {
			e.winner = 0
		}
	}
}

// report is what a voter says about its log.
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

// startElection requests a report from every other voter.
func (m *Machine) startElection() {
	c, st := &m.contact, m.replica.Status()
	if st.State == raft.StateFollower && st.Leader != 0 {
		m.replica.ForgetLeader() // otherwise raft rejects the vote requests that follow
	}
	m.nonce++
	c.nonce, c.sinceStart, c.reports = m.nonce, 0, map[uint64]report{}
	for _, id := range st.Members.OtherVoters() {
		m.replica.Send(side.Message{Kind: side.Inquire, To: id, Flags: uint8(m.Suspicion()), Nonce: c.nonce, Term: st.Term})
	}
}

func (m *Machine) ownReport(st Status) (report, error) {
	term, damaged, err := m.replica.DescribeLog(st.LogIndex)
	r, leader := report{term, st.LogIndex, uint8(m.Suspicion())}, st.Leader
	if m.Suspicion() != 0 && st.State != raft.StateLeader {
		leader = m.contact.leader
	}
	if leader != 0 && !st.Suspended {
		r.flags |= flagHasLeader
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

// handleReport decides the election once all voters have answered: without a leader and without a healthy quorum, the longest log wins.
func (m *Machine) handleReport(msg side.Message, st Status) {
	c := &m.contact
	c.reports[msg.From] = report{msg.LogTerm, msg.Index, msg.Flags}
	if len(c.reports) != len(st.Members.Voters())-1 {
		return
	}
	best, err := m.ownReport(st)
	if err != nil || best.flags&flagHasLeader != 0 {
		return
	}
	healthy, winner := 0, st.Members.Self()
	for _, id := range st.Members.OtherVoters() {
		r, answered := c.reports[id]
		// A missing voter may have the only copy of an acknowledged entry. If a leader exists, recovery goes through it.
		if !answered || r.flags&flagHasLeader != 0 {
			return
		}
		if r.flags == 0 {
			healthy++
		}
		// The lower ID breaks ties, so that the same reports give the same winner everywhere.
		if r.beats(best) || !best.beats(r) && id < winner {
			best, winner = r, id
		}
	}
	if healthy >= st.Members.Quorum() {
		return // an ordinary election will succeed
	}
	c.winner, c.validFor = winner, 3*m.electionTicks
	if winner == st.Members.Self() {
		m.replica.Campaign()
	}
}
