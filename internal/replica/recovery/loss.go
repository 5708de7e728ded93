package recovery

import (
	"bytes"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// The winner of a recovery election has the longest log, so it lacks an acknowledged entry only if a whole quorum has lost that entry.
// Its log then counts as truncated.
//
// A healthy winner holds no recovery election of its own, and cannot tell a suspect replica's vote from another. So that vote carries the
// casualties: the replicas that were suspect or dead in the voter's election. The winner compares their number with the quorum, because
// an emptied voter does not know the members. A candidate that wins without such a vote has a healthy quorum, and so every entry.

// casualtiesMagic begins the context of a suspect replica's vote. A byte for each field of casualties follows. Raft and older releases
// ignore the context.
const casualtiesMagic = "WPcs"

// casualties are the replicas that may have lost entries.
type casualties struct {
	count     uint8
	votesLost uint8 // those that may have forgotten a vote too
}

func (c casualties) merge(o casualties) casualties {
	return casualties{max(c.count, o.count), max(c.votesLost, o.votesLost)}
}

// loss is what a replica knows of the entries that its group may have lost.
type loss struct {
	term      uint64     // of the newest campaign in which a vote has reported casualties
	reported  casualties // by the votes of that term
	truncated bool       // see Machine.Truncated
	// completeIn is the last term in which this replica has led with a log that had, or accounted for, every acknowledged entry.
	completeIn uint64
}

// countCasualties needs the reports of the whole electorate. A corrupt log does not count, because it still reports its last entry.
func countCasualties(reports map[uint64]report, dead []uint64) casualties {
	c := casualties{count: uint8(len(dead))}
	for _, r := range reports {
		if r.suspicion() != 0 {
			c.count++
		}
		if r.suspicion()&nodedir.VotesLost != 0 {
			c.votesLost++
		}
	}
	return c
}

// reportCasualties adds them to a vote for the winner.
func (m *Machine) reportCasualties(vote *raftpb.Message) {
	c := m.contact.casualties
	vote.Context = append([]byte(casualtiesMagic), c.count, c.votesLost)
}

// noteVote must see each vote that a candidate gets.
func (m *Machine) noteVote(vote *raftpb.Message) {
	fields, found := bytes.CutPrefix(vote.GetContext(), []byte(casualtiesMagic))
	if !found || len(fields) < 2 || vote.GetTerm() < m.loss.term {
		return
	}
	if vote.GetTerm() > m.loss.term {
		m.loss.term = vote.GetTerm()
		m.loss.reported = casualties{}
	}
	m.loss.reported = m.loss.reported.merge(casualties{fields[0], fields[1]})
}

// Elected must be called when a replica with offsets has won an election, before TryClear. It decides whether the log is truncated.
func (m *Machine) Elected() {
	st := m.replica.Status()
	var c casualties
	if m.loss.term == st.Term {
		c = m.loss.reported
	}
	if m.Suspicion() != 0 {
		c = c.merge(m.contact.casualties)
	}
	// A healthy leader that succeeds itself has every entry, whatever its followers have lost. No other replica can have led in between,
	// unless its voters have forgotten that.
	succeedsItself := m.Suspicion() == 0 && m.loss.completeIn != 0 && st.Term == m.loss.completeIn+1 && c.votesLost == 0
	quorum := m.smallestQuorum(st)
	// The last change of the members may have been committed, although no replica knows that:
	//
	//  1. B demotes A, and commits further entries alone.
	//  2. B loses power. It has the demotion, but neither its commit nor those entries.
	//  3. B wins, and counts one casualty among two voters.
	if st.Logged != nil {
		quorum = min(quorum, st.Logged.Quorum())
	}
	m.loss.truncated = c.count > 0 && !succeedsItself && int(c.count) >= quorum
	if !m.loss.truncated {
		m.loss.completeIn = st.Term
	}
}

// smallestQuorum returns the fewest replicas that can have committed an entry after the end of this log.
//
// That is less than the quorum if the log ends in the term of a promotion to an even number of voters:
//
//  1. A, B and C promote D. A and B commit further entries until the leader has applied the promotion.
//  2. A and B lose their disks. C has the promotion, but not those entries.
//  3. C wins, and counts two casualties in a group whose quorum is three.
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
func (m *Machine) EndTruncation() {
	m.doubt = doubt{}
	m.loss.truncated = false
	m.loss.completeIn = m.replica.Status().LeadTerm
}
