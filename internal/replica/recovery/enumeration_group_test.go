package recovery

import (
	"errors"
	"math/bits"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// This file runs a state of TestEnumeration. The Machine, the reaction to hints and the electorate are the real ones. It imitates raft's
// rule for votes, and how package replica opens a log.

const (
	// modelElectionTicks makes a round of the recovery election two ticks long.
	modelElectionTicks = 4
	// twistRounds is how long messages are lost, or an assignment is outdated. It lets the other replicas do all that they can.
	twistRounds = 3
	// quietRounds is after how many rounds without a change nothing more can happen: one to decide, and one to send the hints.
	quietRounds = 2
	// tailLength is the number of entries that only a deposed leader or a usurper has.
	tailLength = 2
)

// group is the running replicas of a state.
type group struct {
	*state
	members  []*member
	messages []side.Message
	scratch  *raftpb.Message
	round    int
	changed  int // the last round in which a replica was promoted or set its log aside

	winners []victory
}

// victory is an election that can succeed. It is not carried out, since any message may be slow and another candidate may come first.
type victory struct {
	node      uint64
	shared    uint64 // how much of the history the winner has
	truncated bool   // it concludes that it may lack acknowledged entries
}

// member implements Replica.
type member struct {
	*group
	id        uint64
	index     int
	machine   Machine
	status    Status
	shared    uint64 // how much of the history its log has
	campaigns bool
	dismissed bool // it is a sole voter that has dropped its suspicion, so its log counts as truncated
}

func newGroup(s *state) *group {
	g := &group{state: s}
	for i, id := range s.replicas {
		if s.faults[i] != dead {
			m := &member{group: g, id: id, index: i}
			m.start()
			g.members = append(g.members, m)
		}
	}
	return g
}

func (m *member) has(t twist) bool { return m.twist == t && m.twisted == m.index }

// suffers reports whether a temporary twist still affects the replica.
func (m *member) suffers(t twist) bool { return m.has(t) && m.round < twistRounds }

func (m *member) start() {
	m.machine.Init(m, m.id<<32, modelElectionTicks, 0)
	var lost nodedir.Suspicion
	switch m.faults[m.index] {
	case lostPower, lostTail:
		lost = nodedir.TailLost
	case lostDisk, oldCopy:
		lost = nodedir.TailLost | nodedir.VotesLost | nodedir.LogLost
	}
	m.open(m.kept(m.index), lost)
	if m.has(deposed) || m.has(usurper) {
		m.status.LogIndex += tailLength
	}
	m.dismissed = m.machine.Dismiss() != 0
	m.machine.Tick() // the first round starts after an election timeout
	m.machine.Tick()
}

// open loads a log with the given part of the history.
func (m *member) open(length uint64, lost nodedir.Suspicion) {
	st := Status{State: raft.StateFollower, Term: 2, LogIndex: length, Members: m.configAt(m.id, length)}
	change := m.lastChange(length)
	if change > 0 && !m.applied[m.index] {
		st.Logged = st.Members
		st.Members = m.configAt(m.id, change-1)
	}
	if st.Members.Sole() && (st.Logged != nil && !st.Logged.Sole() || lost&nodedir.LogLost != 0) {
		st.Members = st.Members.AsProvisional()
	}
	st.Lost = length == 0 && lost&nodedir.LogLost != 0
	m.status = st
	m.shared = length
	m.assign()
	m.machine.Reopen(lost)
}

func (m *member) assignment() membership.Assignment {
	if m.suffers(outdated) {
		return m.previous
	}
	a := m.current
	for i, id := range m.replicas {
		if m.faults[i] == dead {
			a.Dead = append(a.Dead, id)
		}
	}
	return a
}

func (m *member) assign() {
	a := m.assignment()
	m.status.Assign(&a)
}

// termAt returns the term of an entry of this log.
func (m *member) termAt(index uint64) (uint64, error) {
	switch {
	case index > m.status.LogIndex:
		return 0, errors.New("no such entry")
	case index == 0:
		return 0, nil
	case m.has(usurper) && index > m.shared, m.twist == deposed && !m.has(deposed) && index > m.length[m.twisted]:
		return 2, nil
	}
	return 1, nil
}

// end returns the last entry of the log.
func (m *member) end() report {
	term, _ := m.termAt(m.status.LogIndex)
	return report{term: term, index: m.status.LogIndex}
}

func (m *member) DescribeLog(index uint64) (uint64, bool, error) {
	term, err := m.termAt(index)
	return term, m.faults[m.index] == lacksOldest && index > 0, err
}

func (m *member) Status() Status                       { return m.status }
func (m *member) ForgetLeader()                        {}
func (m *member) ClaimSlot() bool                      { return true }
func (m *member) Campaign()                            { m.campaigns = true }
func (m *member) ResetProgress(uint64) bool            { return true }
func (m *member) Clear(nodedir.Suspicion, uint64) bool { return false }

func (m *member) Send(msg side.Message) {
	msg.From = m.id
	m.messages = append(m.messages, msg)
}

// member returns nil for a dead replica.
func (g *group) member(id uint64) *member {
	for _, m := range g.members {
		if m.id == id {
			return m
		}
	}
	return nil
}

func (m *member) reaches(to *member) bool {
	return to != nil && !m.suffers(disconnected) && !to.suffers(disconnected)
}

// run lets the replicas work until nothing changes any more.
func (g *group) run() {
	if g.twist >= outdated {
		g.changed = twistRounds - 1
	} else {
		g.changed = -1
	}
	for ; g.round <= g.changed+quietRounds; g.round++ {
		for _, m := range g.members {
			m.startRound()
		}
		for i := 0; i < len(g.messages); i++ {
			g.deliver(g.messages[i])
		}
		g.messages = g.messages[:0]
		for _, m := range g.members {
			m.requestVotes()
		}
	}
}

func (m *member) startRound() {
	if m.has(outdated) {
		m.assign()
	}
	if m.machine.Suspicion() != 0 {
		m.machine.Tick()
		m.machine.Tick()
	}
	// The regular hints arrive late, so that the recovery election also runs without them.
	if m.round == 0 {
		return
	}
	committed := m.status.Members.Index()
	term, _ := m.termAt(committed)
	for _, id := range HintRecipients(m.status.Members) {
		m.Send(side.Message{Kind: side.Committed, To: id, Index: committed, LogTerm: term})
	}
}

func (g *group) deliver(msg side.Message) {
	to := g.member(msg.To)
	switch {
	case !g.member(msg.From).reaches(to):
	case msg.Kind != side.Committed && msg.Kind != side.Overtaken:
		to.machine.Step(msg)
	case !to.suffers(missesHints):
		to.handleHint(msg)
	}
}

func (m *member) handleHint(msg side.Message) {
	st := &m.status
	switch ReactToHint(msg, HintedLog{Members: st.Members, Logged: st.Logged, Last: st.LogIndex, Term: m.termAt}) {
	case Ignore:
		return
	case Promote:
		st.Members = st.Logged
		st.Logged = nil
		m.assign()
	case SetAside:
		m.open(0, nodedir.TailLost|nodedir.LogLost)
		m.machine.Tick()
		m.machine.Tick()
	}
	m.changed = max(m.changed, m.round)
}

// requestVotes notes the victories of a replica that campaigns: one for each quorum that may be the first to answer.
func (m *member) requestVotes() {
	config := m.status.Members
	if !config.IsVoter(m.id) || m.machine.Suspicion() != 0 && !m.campaigns {
		return
	}
	m.campaigns = false
	voters := make([]*member, 0, maxReplicas)
	for _, id := range config.OtherVoters() {
		voter := m.member(id)
		request := m.raftMessage(raftpb.MsgVote, m.id, id, m.status.Term)
		if m.reaches(voter) && m.machine.AllowOutgoing(request) && voter.machine.AllowIncoming(request) && !voter.end().aheadOf(m.end()) {
			voters = append(voters, voter)
		}
	}
	for chosen := range uint(1) << len(voters) {
		if bits.OnesCount(chosen) == config.Quorum()-1 {
			m.win(voters, chosen)
		}
	}
}

// win counts the votes of those voters whose bits are set in chosen.
func (m *member) win(voters []*member, chosen uint) {
	m.status.Term++
	for i, voter := range voters {
		vote := m.raftMessage(raftpb.MsgVoteResp, voter.id, m.id, m.status.Term)
		if chosen>>i&1 == 1 && !(voter.machine.AllowOutgoing(vote) && m.machine.AllowIncoming(vote)) {
			return
		}
	}
	m.machine.Elected()
	won := victory{node: membership.Node(m.id), shared: m.shared, truncated: m.machine.Truncated() || m.dismissed}
	m.machine.ForgetFollowers()
	if !slices.Contains(m.winners, won) {
		m.winners = append(m.winners, won)
	}
}

// raftMessage returns a message that is valid until the next call.
func (g *group) raftMessage(kind raftpb.MessageType, from, to, term uint64) *raftpb.Message {
	if g.scratch == nil {
		g.scratch = message(kind, from, to, term, 0)
	}
	*g.scratch.Type = kind
	*g.scratch.From = from
	*g.scratch.To = to
	*g.scratch.Term = term
	g.scratch.Context = nil
	return g.scratch
}
