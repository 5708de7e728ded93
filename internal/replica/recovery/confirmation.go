package recovery

import (
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
)

// A replica that flushes its writes is not suspect after a power failure, so it votes and campaigns at once. But its disk may as well be a
// restored snapshot. It is unconfirmed until it has committed what a complete leader had after its start, and its log counts as truncated
// if it leads before that.
//
// A leader's entries alone confirm nothing:
//
//  1. The disks of A, B and C are restored. A is elected, and commits the first entry of its term.
//  2. A crashes before it has announced the truncation.
//  3. B has everything that A had, and would give the lost offsets to new records.

// flagUnconfirmed marks the side.Inquire of an unconfirmed replica. Only a complete leader answers it.
const flagUnconfirmed = 1 << 3

// doubt is the state of an unconfirmed replica.
type doubt struct {
	nonce uint64 // 0 = the replica is confirmed
	asked bool   // since the last tick
	term  uint64 // of the leader that has named goal; 0 = none has
	goal  uint64
}

// Doubt makes the replica unconfirmed.
func (m *Machine) Doubt() {
	m.nonce++
	m.doubt = doubt{nonce: m.nonce}
}

// Unconfirmed reports whether the replica needs SeekConfirmation, and RepeatInquiry on every tick, while it follows a leader.
func (m *Machine) Unconfirmed() bool { return m.doubt.nonce != 0 }

// RepeatInquiry lets SeekConfirmation ask again.
func (m *Machine) RepeatInquiry() { m.doubt.asked = false }

// SeekConfirmation asks the leader for the end of its log, and reports whether the replica has just been confirmed.
func (m *Machine) SeekConfirmation() (confirmed bool) {
	if !m.Unconfirmed() || m.Suspicion() != 0 {
		return false
	}
	d, st := &m.doubt, m.replica.Status()
	if d.term == st.Term && d.term != 0 {
		confirmed = min(st.Commit, st.LogIndex) >= d.goal
		if confirmed {
			m.doubt = doubt{}
		}
		return confirmed
	}
	leader := st.Members.OnNode(st.Leader)
	if !d.asked && leader != 0 && leader != st.Members.Self() {
		d.asked = true
		m.replica.Send(side.Message{Kind: side.Inquire, To: leader, Flags: flagUnconfirmed, Nonce: d.nonce, Term: st.Term})
	}
	return false
}

func (m *Machine) handleConfirmation(msg side.Message, st Status) {
	fromLeader := membership.Node(msg.From) == st.Leader && msg.Term == st.Term
	if fromLeader && msg.Flags&^flagDamaged == flagHasLeader && m.doubt.term != st.Term {
		m.doubt.term = st.Term
		m.doubt.goal = msg.Index
	}
}
