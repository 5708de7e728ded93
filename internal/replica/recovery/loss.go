package recovery

import "go.etcd.io/raft/v3/raftpb"

// The winner of a recovery election has the longest log, so it lacks an acknowledged entry only if a whole quorum has lost that entry.
// Its log then counts as truncated.
//
// A healthy winner holds no recovery election of its own, and cannot tell a suspect replica's vote from another. So that vote carries the
// number of casualties: the replicas that were suspect or dead in the voter's election. The winner compares it with the quorum, because
// an emptied voter does not know the members. A candidate that wins without such a vote has a healthy quorum, and so every entry.

// casualtiesMagic begins the context of a suspect replica's vote, and one byte follows. Raft and older releases ignore it.
const casualtiesMagic = "WPcs"

// loss is what a replica knows of the entries that its group may have lost.
type loss struct {
	term       uint64 // of the campaign in which casualties were reported
	casualties int    // the highest number among its votes
	truncated  bool   // see Machine.Truncated
}

// countCasualties returns how many replicas may have lost entries, once the electorate has answered. A corrupt log does not count,
// because it still reports its last entry.
func countCasualties(reports map[uint64]report, dead []uint64) int {
	casualties := len(dead)
	for _, r := range reports {
		if r.suspicion() != 0 {
			casualties++
		}
	}
	return casualties
}

// reportCasualties adds their number to a vote for the winner.
func (m *Machine) reportCasualties(vote *raftpb.Message) {
	vote.Context = append([]byte(casualtiesMagic), byte(m.contact.casualties))
}

// noteVote must see each vote that a candidate gets.
func (m *Machine) noteVote(vote *raftpb.Message) {
	c := vote.GetContext()
	if len(c) != len(casualtiesMagic)+1 || string(c[:len(casualtiesMagic)]) != casualtiesMagic || vote.GetTerm() < m.loss.term {
		return
	}
	if vote.GetTerm() > m.loss.term {
		m.loss.term = vote.GetTerm()
		m.loss.casualties = 0
	}
	m.loss.casualties = max(m.loss.casualties, int(c[len(casualtiesMagic)]))
}

// Elected must be called when a replica with offsets has won an election, before TryClear. It decides whether the log is truncated.
func (m *Machine) Elected() {
	st := m.replica.Status()
	casualties := 0
	if m.loss.term == st.Term {
		casualties = m.loss.casualties
	}
	if m.Suspicion() != 0 {
		casualties = max(casualties, m.contact.casualties)
	}
	m.loss.truncated = casualties > 0 && casualties >= m.smallestQuorum(st)
}

// smallestQuorum returns the fewest replicas that can have committed an entry after the end of this log.
//
// That is less than the quorum if the log ends in the term of a promotion to an even number of voters:
//
//  1. The sole voter A promotes B, and commits further entries by itself until it has applied the promotion.
//  2. A loses its disk. B has the promotion, but not those entries.
//  3. B wins, and counts one casualty in a group whose quorum is two.
func (m *Machine) smallestQuorum(st Status) int {
	members := st.Members
	if members.Index() == 0 || len(members.Voters())%2 == 1 {
		return members.Quorum()
	}
	changed, _, err := m.replica.DescribeLog(members.Index())
	if err != nil { // a checkpoint has replaced the entry
		return members.Quorum()
	}
	last, _, err := m.replica.DescribeLog(st.LogIndex)
	if err == nil && last > changed {
		return members.Quorum()
	}
	return members.Quorum() - 1
}

// Truncated reports whether this leader's log may lack acknowledged entries. Until EndTruncation, it lets no replica recover from its
// suspicion, so that the next election comes to the same conclusion.
func (m *Machine) Truncated() bool { return m.loss.truncated }

// EndTruncation must be called once a committed entry accounts for the loss. Suspect followers get their goals at their next request.
func (m *Machine) EndTruncation() { m.loss.truncated = false }
