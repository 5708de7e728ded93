package replica

import (
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/nodedir"
)

// A replica is suspect when it may have lost what it told others: its machine lost power, its log was found
// damaged, its directory was emptied or replaced by an old copy. One that flushes before it acknowledges has lost nothing with the power,
// and one without others cannot do better than go on (weigh). A torn end of the log was cut off when that was opened.
//
// A suspect replica neither votes nor campaigns until it has matched the log of a leader up to the leader's last index at their first
// contact: everything that it ever helped to commit is in there. What it acknowledges meanwhile it really has, so it counts. Votes are
// flushed, and outlive the power. When they may be lost too, with the directory, it does not even answer a leader before a number of other
// voters have confirmed that they know of no newer term, and waits for two election timeouts after it has matched: until no election can be
// under way in which a forgotten vote counts.
//
// The leader is told at first contact. It then forgets what it knew of the replica, since raft's progress never goes back
// (forgetProgress), and says where its log ends.
//
// When there are not enough sound voters for a quorum the suspects ask each other: only when all voters answer, and none knows a leader,
// the one with the longest log is elected. What was not on any disk is lost then, which is what the durability `replicated` allows. Until
// all have answered there is no leader, since who is missing may have what the others lost. A node that is gone for good is replaced by one
// with an empty directory, which answers.
//
// All of this travels as messages of raft's type MsgAppResp with a context of its own, which raft never sees.

// Side messages.
type sideKind uint8

const (
	sideSuspect   sideKind = iota + 1 // to the leader of a term: I am suspect
	sideGoal                          // its answer: be sound when you have matched up to index
	sideConfirm                       // a leader to the voters: do you know a newer term?
	sideConfirmed                     // no
	sideInquire                       // a suspect to all voters: what do you have?
	sideCensus                        // the answer
	sideCopying                       // to the leader: the copy goes on
	sideCopyEnded                     // it has failed; with an index: the segment that begins there was wrong
)

const (
	sideMagic  = "WPS1"
	sideLength = 16

	// Flags of a census, beside the suspicion.
	sideDamaged   = 1 << 6
	sideHasLeader = 1 << 7
)

type side struct {
	kind  sideKind
	flags uint8
	nonce uint64
}

func sideOf(m *raftpb.Message) (side, bool) {
	c := m.GetContext()
	if m.GetType() != raftpb.MsgAppResp || len(c) != sideLength || string(c[:4]) != sideMagic {
		return side{}, false
	}
	return side{sideKind(c[4]), c[5], le.Uint64(c[8:])}, true
}

// sideSend queues a side message.
func (g *Group) sideSend(to uint64, s side, term, index, logTerm uint64) {
	c := append(make([]byte, 0, sideLength), sideMagic...)
	c = append(c, byte(s.kind), s.flags, 0, 0)
	c = le.AppendUint64(c, s.nonce)
	from := g.host.cfg.NodeID
	term = max(term, 1) // 0 would be dropped on the way
	g.shard.post(g, &raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), To: &to, From: &from, Term: &term, Index: &index, LogTerm: &logTerm, Context: c,
	})
}

// suspectState is what a replica knows of its own suspicion and, as the leader, of that of others.
type suspectState struct {
	suspicion nodedir.Suspicion // ends here only after it has on the disk
	suspect   atomic.Bool       // suspicion != 0, for other goroutines
	contact   contact
	contacts  uint64       // counts them, for their nonces: a late answer to an earlier one must not end the suspicion
	embargo   int          // ticks until a replica that has matched may vote
	granted   nodedir.Vote // the last vote that it gave as a suspect
	told      told         // its newest acknowledgement
	doubts    doubts
}

// told is up to where a replica said that its log is that of a term's leader.
type told struct{ term, index uint64 }

// contact is what a suspect replica knows of the others.
type contact struct {
	nonce        uint64 // of this contact
	leader, term uint64
	asked        int    // ticks since the leader was asked
	known        bool   // the leader has said its goal
	goal         uint64 // index up to which the log has to match
	acked        uint64 // highest index up to which the log was said to match in this contact
	matched      bool
	clearing     bool // the end of the suspicion is being made durable
	silent       int  // ticks without a word of a leader

	round  int // ticks since the last census began
	heard  map[uint64]census
	winner uint64 // who may be voted for, 0 = nobody
	window int    // ticks that this holds
}

// census is what a voter says of its log.
type census struct {
	term, index uint64 // of its last entry
	suspicion   nodedir.Suspicion
	hasLeader   bool
	damaged     bool // it cannot lead, or only stand in
}

// before reports whether a voter is to be elected rather than another: by raft's order of logs, then the one that is not damaged. It is
// false both ways for equal ones.
func (c census) before(o census) bool {
	if c.term != o.term {
		return c.term > o.term
	}
	return c.index > o.index || c.index == o.index && o.damaged && !c.damaged
}

// doubts is what a leader knows of suspect replicas.
type doubts struct {
	told    map[uint64]uint64 // nonce of the contact for which the progress was forgotten, by node
	confirm map[uint64]*confirmation
	unsound map[uint64]struct{} // nodes whose replica had no vote when it was last heard of that
}

// confirmation collects the word of other voters for the goal of one replica whose votes are lost.
type confirmation struct {
	nonce, goal uint64
	have        map[uint64]bool
}

func (g *Group) setSuspicion(s nodedir.Suspicion) {
	g.suspicion = s
	g.suspect.Store(s != 0)
}

// doubt makes the replica suspect, durably in the background: if the process ends before that, it finds the same reason
// again.
func (g *Group) doubt(more nodedir.Suspicion, why string) {
	if g.solo.Load() || g.suspicion&more == more {
		return
	}
	g.logger().Warn("a replica is suspect", "reason", why)
	g.setSuspicion(g.suspicion | more)
	g.newContact(0, 0)
	g.host.dir.Suspects.Add(g.cfg.ID, g.suspicion)
	g.host.suspicions.put(suspicionNote{})
	g.presence.Resign() // a leader that sleeps has to make it whole
	if g.rn != nil && g.state == raft.StateLeader {
		g.stepDown()
	}
}

// stepDown ends the leadership. Raft has no call for that, but an answer from a newer term makes it a follower without a leader.
func (g *Group) stepDown() {
	for _, v := range g.conf.Voters {
		if v != g.host.cfg.NodeID {
			term := g.term.Load() + 1
			_ = g.rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: &v, To: &g.host.cfg.NodeID, Term: &term})
			g.shard.touch(g)
			return
		}
	}
}

// loadSuspicion follows each opening of the group's files: what came up meanwhile is in the table by now, and of what comes up later
// outdatedControl tells. That the files before these have matched a leader's counts no more.
func (g *Group) loadSuspicion() {
	g.setSuspicion(g.suspicion | g.host.dir.Suspects.Of(g.cfg.ID))
	g.newContact(0, 0)
}

// weigh decides what of a suspicion matters to the group, when it joins its shard.
func (g *Group) weigh() {
	g.loadSuspicion()
	switch {
	case g.suspicion == 0:
		return
	case g.solo.Load():
		// Nobody has more than it has.
	case g.suspicion == nodedir.TailLost && g.cfg.Persisted:
		// Everything that it acknowledged was flushed.
	default:
		return
	}
	known := g.suspicion
	g.setSuspicion(0)
	g.host.suspicions.put(suspicionNote{g, known})
}

func (g *Group) newContact(leader, term uint64) {
	g.contacts++
	g.contact = contact{nonce: g.host.run + g.contacts, leader: leader, term: term, clearing: g.contact.clearing}
}

// suspectStep reports whether raft may see a message while the replica is suspect.
func (g *Group) suspectStep(m *raftpb.Message) bool {
	c := &g.contact
	switch m.GetType() {
	case raftpb.MsgTimeoutNow:
		return false
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return c.winner != 0 && c.winner == m.GetFrom()
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return c.winner == g.host.cfg.NodeID
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if m.GetTerm() < g.term.Load() {
			// Raft would tell the sender of the newer term. One that has lost its votes says nothing before a leader was confirmed.
			return g.suspicion&nodedir.VotesLost == 0
		}
		if c.leader != m.GetFrom() || c.term != m.GetTerm() {
			g.newContact(m.GetFrom(), m.GetTerm())
			g.askGoal()
		}
		c.silent, c.winner, c.heard = 0, 0, nil
		return c.known || g.suspicion&nodedir.VotesLost == 0 || g.chose(c.leader, c.term)
	}
	return true
}

// chose reports whether this replica, as a suspect, has helped to elect the leader of a term. All voters were asked then, so
// that nobody else can lead.
func (g *Group) chose(leader, term uint64) bool {
	return g.granted == nodedir.Vote{Term: term, For: leader}
}

func (g *Group) askGoal() {
	c := &g.contact
	c.asked = 0
	flags := g.suspicion
	if g.chose(c.leader, c.term) {
		flags &^= nodedir.VotesLost
	}
	g.sideSend(c.leader, side{sideSuspect, uint8(flags), c.nonce}, c.term, g.log.LastIndex(), 0)
}

// suspectSends reports whether a message of a suspect replica may leave it. An acknowledgement up to the goal ends the
// suspicion.
func (g *Group) suspectSends(m *raftpb.Message) bool {
	c := &g.contact
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return c.winner == g.host.cfg.NodeID
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		if m.GetReject() {
			return true
		}
		if c.winner == 0 || c.winner != m.GetTo() {
			return false
		}
		if m.GetType() == raftpb.MsgVoteResp {
			g.granted = nodedir.Vote{Term: m.GetTerm(), For: c.winner}
		}
	case raftpb.MsgAppResp:
		// Raft lets an acknowledgement go only when the entries are written, so this is what the log has, not what has arrived.
		if _, ok := sideOf(m); !ok && !m.GetReject() && m.GetTo() == c.leader && m.GetTerm() == c.term {
			c.acked = max(c.acked, m.GetIndex())
			if c.known && c.acked >= c.goal {
				g.matchedGoal()
			}
		}
	}
	return true
}

// matchedGoal notes that the log has everything. A replica that may have forgotten a vote waits until no election can be
// under way any more in which that vote counts.
func (g *Group) matchedGoal() {
	if !g.contact.matched {
		g.contact.matched = true
		if g.suspicion&nodedir.VotesLost != 0 && g.embargo == 0 {
			g.embargo = 2 * g.host.cfg.ElectionTicks
		}
	}
	g.trySound()
}

func (g *Group) trySound() {
	c := &g.contact
	switch {
	case g.suspicion == 0 || c.clearing:
		return
	case g.state == raft.StateLeader:
		// All voters were asked, and this log is the longest: it is what counts from now on.
		c.goal = g.lastIndex()
	case !c.matched || g.embargo > 0:
		return
	}
	// adopt took this term from the log. Unless it is stored first, the next start finds the log ahead of the votes, and the replica is
	// suspect again.
	if stored := g.host.dir.Votes.Get(g.cfg.ID); stored.Term < g.vote.Term {
		g.storeVote()
		return
	}
	c.clearing = true
	if g.cfg.ID == MetadataGroup {
		g.host.dir.Suspects.Bound(c.goal)
	}
	g.host.suspicions.put(suspicionNote{g, g.suspicion})
}

// storeVote has the group's term and vote stored, when it began with some that were not.
func (g *Group) storeVote() {
	if g.jobs.len() == 0 {
		g.jobs.push(g.shard.newJob(job{g: g, m: &raftpb.Message{}, vote: g.vote, needVote: true}))
		g.pump()
	}
}

// lostVotes makes the replica suspect when its log is of a term that its votes do not know. Durable when it returns nil.
func (g *Group) lostVotes(term uint64) error {
	g.logger().Error("the votes of a group are lost: it has none until it has matched the others",
		"term of the log", term, "term of the votes", g.vote.Term)
	return g.hasLost(nodedir.TailLost | nodedir.VotesLost | nodedir.LogLost)
}

// hasLost makes the replica suspect while its files are opened, on any goroutine; loadSuspicion follows. Durable when it returns nil.
// The end of an earlier suspicion must not be on its way to the disk (contact.clearing), or it would end this one too.
func (g *Group) hasLost(what nodedir.Suspicion) error {
	g.host.dir.Suspects.Add(g.cfg.ID, what)
	return g.host.dir.Suspects.Save()
}

// suspicionNote asks for a group to be sound from now on, of what it knew to be suspect for; or (g = nil) only for what is known of
// suspicions to be written.
type suspicionNote struct {
	g     *Group
	known nodedir.Suspicion
}

// storeSuspicions makes groups sound; each hears of it when it is durable.
func (h *Host) storeSuspicions(notes []suspicionNote) {
	sound := make([]nodedir.Sound, 0, len(notes))
	notes = slices.DeleteFunc(notes, func(n suspicionNote) bool { return n.g == nil })
	for _, n := range notes {
		sound = append(sound, nodedir.Sound{Group: n.g.cfg.ID, Known: n.known})
	}
	for i, err := range h.dir.Suspects.Clear(sound) {
		g := notes[i].g
		g.shard.inbox.post(item{g: g, ctl: &soundControl{g, err}})
	}
}

// soundControl brings the end of a suspicion back when it is durable.
type soundControl struct {
	g   *Group
	err error
}

func (c *soundControl) run(s *shard) {
	g := c.g
	g.contact.clearing = false
	s.touch(g) // a copy may have waited for this
	switch {
	case c.err != nil:
		g.logger().Warn("the end of a suspicion cannot be stored", "error", c.err)
	case g.suspicion == 0:
	case g.contact.matched || g.state == raft.StateLeader:
		g.setSuspicion(0)
		g.embargo = 0
		g.contact = contact{}
		g.logger().Info("a replica is not suspect any more")
		g.tell()
	default:
		// Something new came up meanwhile.
		g.host.dir.Suspects.Add(g.cfg.ID, g.suspicion)
		g.host.suspicions.put(suspicionNote{})
	}
}

// suspectTick is the tick of a suspect replica: it does not campaign, unless the census has chosen it.
func (g *Group) suspectTick() {
	c, ticks := &g.contact, g.host.cfg.ElectionTicks
	if g.state == raft.StateLeader {
		g.rn.Tick()
		g.trySound()
		return
	}
	c.silent++
	c.asked++
	c.round++
	if c.matched && g.embargo > 0 {
		g.embargo--
	}
	g.trySound()
	if c.window > 0 {
		if c.window--; c.window == 0 {
			c.winner = 0
		}
	}
	// A goal counts with the leader that gave it. That one is gone, and the next one may have more.
	if c.leader != 0 && c.silent >= ticks {
		c.leader, c.term, c.known, c.matched, c.acked = 0, 0, false, false, 0
		_ = g.rn.ForgetLeader()
	}
	if c.leader != 0 {
		if !c.known && c.asked >= 2 {
			g.askGoal()
		}
		return
	}
	if c.silent >= ticks && c.round >= max(2, ticks/2) {
		g.takeCensus()
	}
}

// takeCensus asks all voters for what they have.
func (g *Group) takeCensus() {
	c := &g.contact
	if g.state == raft.StateFollower && g.leader.Load() != 0 {
		_ = g.rn.ForgetLeader() // else the votes that follow are refused for its sake
	}
	g.contacts++
	c.nonce = g.host.run + g.contacts
	c.round, c.heard = 0, map[uint64]census{}
	for _, v := range g.conf.Voters {
		if v != g.host.cfg.NodeID {
			g.sideSend(v, side{sideInquire, uint8(g.suspicion), c.nonce}, g.term.Load(), 0, 0)
		}
	}
}

// answerCensus is a voter's answer.
func (g *Group) answerCensus(to uint64, nonce uint64) {
	own, err := g.ownCensus()
	if err != nil {
		return
	}
	flags := uint8(own.suspicion)
	if own.hasLeader {
		flags |= sideHasLeader
	}
	if own.damaged {
		flags |= sideDamaged
	}
	g.sideSend(to, side{sideCensus, flags, nonce}, g.term.Load(), own.index, own.term)
}

func (g *Group) ownCensus() (census, error) {
	index := g.log.LastIndex()
	term, err := g.store.Term(index)
	has := g.leader.Load() != 0
	if g.suspicion != 0 && g.state != raft.StateLeader {
		has = g.contact.leader != 0
	}
	damaged := g.damaged != nil || g.lacksOldest() != nil
	return census{term: term, index: index, suspicion: g.suspicion, hasLeader: has && g.damaged == nil, damaged: damaged}, err
}

// counted decides when all voters have answered: without a leader and without enough sound voters the longest log wins.
func (g *Group) counted() {
	c := &g.contact
	own, err := g.ownCensus()
	if err != nil || own.hasLeader {
		return
	}
	sound, winner := 0, g.host.cfg.NodeID
	best := own
	for _, v := range g.conf.Voters {
		if v == g.host.cfg.NodeID {
			continue
		}
		x, there := c.heard[v]
		// Who is missing may have the only copy of what was acknowledged; who has a leader will get it from there.
		if !there || x.hasLeader {
			return
		}
		if x.suspicion == 0 && !x.damaged {
			sound++
		}
		// The lower id between equal ones: all who count the same answers choose the same winner.
		if x.before(best) || !best.before(x) && v < winner {
			best, winner = x, v
		}
	}
	if sound > len(g.conf.Voters)/2 {
		return // they need no help
	}
	c.winner, c.window = winner, 3*g.host.cfg.ElectionTicks
	if winner == g.host.cfg.NodeID && g.state != raft.StateCandidate && g.jobs.len() == 0 && g.winnerMayCampaign() {
		_ = g.rn.Campaign()
	}
}

// winnerMayCampaign reports whether the winner of a census may ask for votes. For other elections see presence/campaign.go.
func (g *Group) winnerMayCampaign() bool {
	return !g.host.leaving.Load() && !g.onlyFollows() && !g.presence.Bound(g.host.cfg.Clock.Mono())
}

// stepSide takes a side message.
func (g *Group) stepSide(s side, m *raftpb.Message) {
	from, leads := m.GetFrom(), g.state == raft.StateLeader && g.leadTerm != 0
	if !slices.Contains(*g.others.Load(), from) {
		return
	}
	switch s.kind {
	case sideSuspect:
		if leads && m.GetTerm() == g.leadTerm {
			g.meetSuspect(from, s)
		}
	case sideConfirm:
		// One that has lost its own votes cannot know whether there was a newer term.
		if g.suspicion&nodedir.VotesLost == 0 && max(g.term.Load(), g.vote.Term) <= m.GetTerm() {
			g.sideSend(from, side{sideConfirmed, 0, s.nonce}, m.GetTerm(), 0, 0)
		}
	case sideConfirmed:
		if leads && m.GetTerm() == g.leadTerm {
			g.confirmed(from, s)
		}
	case sideGoal:
		c := &g.contact
		if g.suspicion != 0 && from == c.leader && m.GetTerm() == c.term && s.nonce == c.nonce && !c.known {
			c.known, c.goal = true, m.GetIndex()
			// The goal was lost on its way at first, and the log matched meanwhile: an idle group has nothing more to
			// acknowledge.
			if c.acked >= c.goal {
				g.matchedGoal()
			}
		}
	case sideInquire:
		g.answerCensus(from, s.nonce)
	case sideCensus:
		if leads {
			g.vouched(from, s)
			return
		}
		c := &g.contact
		if g.suspicion == 0 || c.heard == nil || s.nonce != c.nonce {
			return
		}
		c.heard[from] = census{
			term: m.GetLogTerm(), index: m.GetIndex(), suspicion: nodedir.Suspicion(s.flags &^ (sideHasLeader | sideDamaged)),
			hasLeader: s.flags&sideHasLeader != 0, damaged: s.flags&sideDamaged != 0,
		}
		if len(c.heard) == len(g.conf.Voters)-1 {
			g.counted()
		}
	case sideCopying, sideCopyEnded:
		if leads {
			g.copyNews(from, s, m.GetIndex())
		}
	}
}

// meetSuspect is a leader's first contact with a suspect replica.
func (g *Group) meetSuspect(from uint64, s side) {
	if g.doubts.told == nil {
		g.doubts.told, g.doubts.unsound = map[uint64]uint64{}, map[uint64]struct{}{}
	}
	g.doubts.unsound[from] = struct{}{}
	// Once for each contact: the replica asks until it has the goal, and raft would begin anew with it each time.
	if g.doubts.told[from] != s.nonce {
		if !g.forgetProgress(from) {
			g.stepDown()
			return // it asks again, whoever leads then
		}
		g.doubts.told[from] = s.nonce
	}
	if nodedir.Suspicion(s.flags)&nodedir.VotesLost == 0 {
		g.sideSend(from, side{sideGoal, 0, s.nonce}, g.leadTerm, g.lastIndex(), 0)
		return
	}
	// That this node still leads must be certain without the word of that replica, which may have helped to elect
	// another leader: so many of the others must know no newer term that every majority has one of them.
	c := g.doubts.confirm[from]
	if c == nil || c.nonce != s.nonce {
		c = &confirmation{nonce: s.nonce, goal: g.lastIndex(), have: map[uint64]bool{g.host.cfg.NodeID: true}}
		if g.doubts.confirm == nil {
			g.doubts.confirm = map[uint64]*confirmation{}
		}
		g.doubts.confirm[from] = c
	}
	for _, v := range g.conf.Voters {
		if v != from && !c.have[v] {
			g.sideSend(v, side{sideConfirm, 0, s.nonce}, g.leadTerm, 0, 0)
		}
	}
	g.tellGoal(from, c)
}

// doubted reports whether a leader knows of a replica that it is suspect: it would not take leadership over, while requests
// wait for it. A replica becomes sound on its own, without a word to the leader; who wants to choose it asks it first.
func (g *Group) doubted(node uint64) bool {
	_, there := g.doubts.unsound[node]
	return there
}

// ask has a replica that is doubted say whether it still is suspect.
func (g *Group) ask(node uint64) {
	if g.doubted(node) {
		g.sideSend(node, side{sideInquire, uint8(g.suspicion), g.doubts.told[node]}, g.leadTerm, 0, 0)
	}
}

// vouched takes the answer. One that was given before the replica's newest contact says nothing of what it is now.
func (g *Group) vouched(by uint64, s side) {
	if s.nonce == g.doubts.told[by] && nodedir.Suspicion(s.flags&^sideHasLeader) == 0 {
		delete(g.doubts.unsound, by)
		g.shard.touch(g) // a transfer may wait for it
	}
}

func (g *Group) confirmed(by uint64, s side) {
	for node, c := range g.doubts.confirm {
		if c.nonce == s.nonce && node != by {
			c.have[by] = true
			g.tellGoal(node, c)
		}
	}
}

func (g *Group) tellGoal(to uint64, c *confirmation) {
	n := len(g.conf.Voters)
	if quorum := n/2 + 1; len(c.have) >= n-quorum+1 {
		g.sideSend(to, side{sideGoal, 0, c.nonce}, g.leadTerm, c.goal, 0)
	}
}

// forgetProgress makes raft forget what it knew of a replica, and reports whether it could: progress only goes up within a term. Raft
// makes a new one for a member that is added, so the replica is taken out and put in again, locally and between two messages.
//
// Raft commits by the voters that are left meanwhile, which must commit nothing that all would not. An odd number needs as many without
// one of them: two of three or of two. An even number needs one less, so the follower that is furthest goes first: whatever two of the
// other three have, it has too. Of two voters the leader would be left alone; it has to make way for a new one.
//
// A new leader, or changes that go through the log, need a majority that is whole without this replica. There may be none for long: when
// another one is just being filled, this one, which lacks little, is what the group waits for.
func (g *Group) forgetProgress(node uint64) bool {
	progress, voters := g.rn.Status().Progress, g.conf.Voters
	out, again := []uint64{node}, raftpb.ConfChangeAddNode
	switch {
	case progress[node].Match == 0:
		return true // a new leader knows nothing yet
	case len(g.conf.VotersOutgoing) > 0 || len(voters) == 2:
		return false
	case slices.Contains(g.conf.Learners, node):
		again = raftpb.ConfChangeAddLearnerNode
	case len(voters)%2 == 0:
		for _, v := range voters {
			if v != g.host.cfg.NodeID && progress[v].Match > progress[out[0]].Match {
				out = []uint64{v, node}
			}
		}
	}
	for _, kind := range [...]raftpb.ConfChangeType{raftpb.ConfChangeRemoveNode, again} {
		for _, id := range out {
			g.rn.ApplyConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: kind.Enum(), NodeId: &id}}})
		}
	}
	g.logger().Info("a suspect replica is asked anew for what it has", "node", node)
	return true
}

// Suspect reports whether this node may have lost something of what it told others, and knows it: what it says in its
// hello.
func (h *Host) Suspect() bool { return h.dir.Suspects.Any() }

// Suspect reports whether the replica is suspect: it follows, but has no vote yet. The node's table has a new suspicion before the
// replica, and may drop one that the replica keeps until it has matched: when the group turns out to be newer than what was lost.
func (g *Group) Suspect() bool { return g.suspect.Load() || g.host.dir.Suspects.Of(g.cfg.ID) != 0 }

// AdmitPeer decides whether a node that presents itself (either side may have dialled) is the one that is known under its
// id, and remembers it durably. It is called in every hello, before any message of that node is looked at; any error
// refuses the connection. The node that is refused with nodedir.ErrOutdated must hear of that. Any goroutine.
func (h *Host) AdmitPeer(p Peer) error {
	return h.dir.Peers.Admit(p.Node, nodedir.Identity{Directory: p.Directory, Starts: p.Starts, Run: p.Run}, p.Suspect)
}

// Self is what this node says of itself in every hello. It changes when the node learns that it is outdated, and when it
// is not suspect any more. Any goroutine.
func (h *Host) Self() Peer {
	id := h.dir.Identity()
	return Peer{Node: h.cfg.NodeID, Directory: id.Directory, Starts: id.Starts, Run: id.Run, Suspect: h.Suspect(), Shards: h.cfg.Shards}
}

// Outdated is called when another node refused this one's hello, with the given directory id, with nodedir.ErrOutdated: this
// directory was emptied or is an old copy. From now on all replicas of the node are suspect and have lost their votes, and
// the node presents itself under a new directory id (Self), which the others accept. Durable when it returns nil.
func (h *Host) Outdated(directory [16]byte) error {
	renewed, err := h.dir.Renew(directory)
	if renewed {
		for _, s := range h.shards {
			s.inbox.post(item{ctl: &outdatedControl{}})
		}
	}
	return err
}

// outdatedControl makes all groups of a shard suspect.
type outdatedControl struct{}

func (c *outdatedControl) run(s *shard) {
	for _, g := range s.groups {
		if g.fenced.Load() == nil {
			g.guard((*Group).outdated)
		}
	}
}

func (g *Group) outdated() {
	g.doubt(nodedir.TailLost|nodedir.VotesLost|nodedir.LogLost, "the other nodes have seen a newer directory of this node")
}

// peerConnected lets leaders here look again at what a node needs, when a link from it has come up.
func (h *Host) peerConnected(node uint64) {
	for _, s := range h.shards {
		s.inbox.post(item{ctl: &connectedControl{node}})
	}
}

type connectedControl struct{ node uint64 }

func (c *connectedControl) run(s *shard) {
	for _, g := range s.groups {
		if _, there := g.filling[c.node]; there && !g.gone() {
			// The copy that it may have been making went with its process; when it did not, it goes on.
			g.guard(func(g *Group) { g.copyFailed(c.node) })
		}
	}
}
