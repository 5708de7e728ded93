package presence

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

// State is what a replica is when it is asked.
type State struct {
	Active   bool   // it takes part: not stopped, fenced, or without its files, and the group has other replicas to hear from
	Leads    bool   // in Term
	Serves   bool   // leads, admits requests, and is not about to hand the leadership over
	Eligible bool   // it is willing to lead: its node does not leave, lack a newer release, or have a fault that others lack
	Pending  bool   // a message has arrived for it that it has not processed
	MayWait  bool   // it has no leader, and can do without a clock until it gets a slot
	Mute     bool   // it must not even answer a leader: it may have voted that one out
	Leader   uint64 // node, 0 = not known
	Epoch    uint64 // of its own raft ID
	Term     uint64
	Commit   uint64
}

// follows reports whether the replica follows a node in a term.
func (s *State) follows(node, term uint64) bool {
	return s.Leader == node && s.Term == term && !s.Leads
}

// Replica is a group's replica on this node: the only one who touches its raft node. The table asks it for what it has to know, and
// tells it what follows.
type Replica interface {
	State() State
	// Idle reports whether the replica has nothing to do and everything that there is: all that is in its log is committed and
	// applied, and when it leads, all others that are up have it too.
	Idle() bool

	// Woken says that the group does not sleep any more: from now on the replica needs raft's clock.
	Woken()
	// SleepsWithout names the nodes whose replicas a sleeping leader does not count on. The slice is valid during the call.
	SleepsWithout(nodes []uint64)
	// Heartbeat is one of the leader of a term. It also comes to a replica that takes no part.
	Heartbeat(from, epoch, term, commit uint64)
	// Acknowledged says that a replica has taken a heartbeat that this one sent as the leader. False: this one has met an error on the
	// way, and takes no part any more.
	Acknowledged(by uint64) bool
	// LeaderDown says that the leader of a sleeping follower has been silent for an election timeout, or has returned. The replica keeps
	// following it, but must not name it to clients meanwhile. The end of the sleep ends this too.
	LeaderDown(down bool)
	// Unfollow says that the leader is gone: the replica may follow another one.
	Unfollow()
	// Campaign requests votes unless an election without a split vote is in progress, and reports whether it does.
	Campaign() bool
}

// Group is one group's state in a Table. All methods except Leased and NoteRequest must be called by the goroutine that runs the shard.
type Group struct {
	table   *Table
	id      group.ID
	replica Replica
	removed bool // from the table

	voters, outgoing []uint64 // outgoing: of the configuration that a change leaves behind
	others           []uint64 // other nodes with a replica, ascending

	// As the leader, see lease.go.
	leased     atomic.Int64           // when the lease ends, while the group is awake
	quorum     atomic.Pointer[quorum] // promises while it sleeps
	acks       []ack
	listed     bool          // in Table.leaders
	released   uint64        // node that was told to take over and did not; no lease before it promised again
	releasedAt time.Duration // since when it may be free of its promise

	// As a follower.
	promisedTo uint64 // node
	promised   time.Duration
	quietUntil time.Duration // see Restarted

	// See sleep.go.
	asleep     bool
	sleepy     bool          // heartbeats ask to sleep
	sleepSince time.Duration // when the first of them was made
	sleepTerm  uint64        // whose end it must announce, as after telling its followers to sleep; 0 = none
	untold     []*node       // to be told that it does not sleep; it is in their node.awake
	absent     []uint64      // nodes that have been down since the leader fell asleep; their answers are no promises

	// See backlog.go.
	backlogged     [backlogKinds]bool // in backlog.waiting
	opened         bool               // it has not been awake since its replica was opened
	preferred      bool               // it campaigns when its turn comes
	fresh          bool               // the group is new
	deferred       bool               // it has no leader, and waits for a slot
	claimsSlot     bool               // it has won a recovery election, and waits for a slot
	postponing     bool               // it leads, and has no slot for a catch-up; see Postpones
	inReview       bool               // see Review
	slot           slot
	writtenUntil   time.Duration
	requestedUntil atomic.Int64

	// See campaign.go.
	queued     bool   // in Table.candidates
	tries      int    // requests for votes left
	lostLeader uint64 // the node whose loss has caused the election; 0 = none
	tryAt      time.Duration
	tryEvery   time.Duration
}

// Add puts a group into the table, still without other replicas.
func (t *Table) Add(g *Group, id group.ID, r Replica) {
	g.table, g.id, g.replica = t, id, r
	t.groups[id] = g
}

// Remove takes a group out of the table.
func (t *Table) Remove(g *Group) {
	if t.groups[g.id] == g {
		delete(t.groups, g.id)
	}
	g.removed = true
	drop := func(gs []*Group) []*Group {
		return slices.DeleteFunc(gs, func(o *Group) bool { return o == g })
	}
	t.leaders, t.candidates = drop(t.leaders), drop(t.candidates)
	g.listed, g.queued, g.tries = false, false, 0
	g.Configure(nil, nil, nil)
	for _, n := range t.nodes {
		n.awake = drop(n.awake)
	}
}

// Configure says which nodes have a replica. A lease ends: it has to be that of a quorum of these.
func (g *Group) Configure(voters, outgoing, learners []uint64) {
	t := g.table
	g.voters, g.outgoing = voters, outgoing
	var others []uint64
	for _, ids := range [][]uint64{voters, outgoing, learners} {
		for _, id := range ids {
			if id != t.cfg.Node && !slices.Contains(others, id) {
				others = append(others, id)
			}
		}
	}
	slices.Sort(others)
	if !slices.Equal(others, g.others) {
		g.releaseRemoved(others)
		for _, id := range g.others {
			t.node(id).shared--
		}
		for _, id := range others {
			t.node(id).shared++
		}
		g.others = others
	}
	g.dropLease()
}

// Up reports whether the shard of another node that has the group is heard of.
func (g *Group) Up(node uint64) bool { return g.table.node(node).up(g.id) }

// Unheard reports whether another node has connected, but the shard that has the group there has sent no heartbeat yet.
func (g *Group) Unheard(node uint64) bool {
	n := g.table.node(node)
	return n.shards > 0 && !n.left && !n.fromShardOf(g.id).ever
}

// OtherVotersDown reports whether all other voters are known to be gone.
func (g *Group) OtherVotersDown() bool {
	return !slices.ContainsFunc(g.voters, func(v uint64) bool {
		if v == g.table.cfg.Node {
			return false
		}
		n := g.table.node(v)
		return n.shards > 0 && !n.left && !n.fromShardOf(g.id).down
	})
}
