package route

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Group is what this node knows about a Raft group: a *Partition, a *Coordinator, or a running *store.Replica.
type Group interface {
	Sole() bool
	Leadership() store.Leadership
}

// placed is a Group of which this node need not have a replica.
type placed interface {
	Group
	GroupID() group.ID
	replica() *store.Replica                         // nil = no local voter
	placement() (mp metadata.Partition, exists bool) // in the current catalog
}

// Need is the kind of replica that a request needs.
type Need uint8

// The needs of requests.
const (
	AnyVoter    Need = iota // the local one, or else the leader
	Leader                  // a new leader queues writes until it is ready
	ReadyLeader             // a leader that has applied the entries of earlier terms
)

// Kind is the kind of a Destination.
type Kind uint8

// The kinds of destinations.
const (
	Wait   Kind = iota // no suitable node is known or reachable at the moment
	Local              // this node
	Remote             // another node
	Gone               // the group has been deleted
)

// Destination is where a request goes now.
type Destination struct {
	Kind Kind
	Node uint64 // for Local and Remote
}

// Cursor remembers, across the attempts of a request, what rejections have revealed about the leader. The zero value is ready to use.
type Cursor struct {
	Hint     cluster.Hint
	term     uint64 // the highest term known at the last Resolve
	refusals int
	bulk     bool // the request may cover all partitions, so it does not show that this one is in use
}

// Resolve returns the destination of a request. It prefers the cursor's hint if that is newer than this node's own knowledge. If the local
// replica has no leader, its election gets priority.
func (r *Router) Resolve(g Group, need Need, c *Cursor) Destination {
	self := r.cfg.Peers.Self()
	if p, ok := g.(placed); ok {
		local := p.replica()
		if local == nil {
			return r.resolveRemote(p, c)
		}
		if !local.Running() {
			return Destination{Kind: Wait}
		}
		if local.Leadership().Leader != 0 {
			g = local
		} else if need != AnyVoter && !c.bulk {
			local.PrioritizeElection()
		}
	}
	if need == AnyVoter || g.Sole() {
		return Destination{Local, self}
	}
	l := g.Leadership()
	c.term = max(l.Term, c.Hint.Term)
	if c.Hint.Leader != 0 && (c.Hint.Term > l.Term || c.Hint.Term == l.Term && l.Leader == 0) {
		l = store.Leadership{Hint: c.Hint}
	}
	switch {
	case l.Leader == self && l.Elected && (l.Ready || need == Leader):
		return Destination{Local, self}
	case l.Leader != self && l.Leader != 0 && r.cfg.Peers.Node(l.Leader).Connected():
		return Destination{Remote, l.Leader}
	}
	return Destination{Kind: Wait}
}

// Locate is Resolve for a request that another node can serve in full. It does not wait for a local replica that is starting, which
// takes seconds with a large log, if the directory names a leader.
func (r *Router) Locate(g Group, need Need, c *Cursor) Destination {
	dest := r.Resolve(g, need, c)
	p, ok := g.(placed)
	if dest.Kind != Wait || !ok || need == AnyVoter {
		return dest
	}
	local := p.replica()
	if local == nil || local.Running() || !r.ledElsewhere(p) {
		return dest
	}
	return r.resolveRemote(p, c)
}

// ledElsewhere reports whether the directory names another node as the leader, and that node is reachable.
func (r *Router) ledElsewhere(g placed) bool {
	return r.Reachable(r.announcedLeader(g.GroupID()).Leader)
}

// resolveRemote is Resolve for a group without a local voter. While no leader is known, the assigned nodes take turns, the preferred one
// first: a follower's refusal names the leader.
func (r *Router) resolveRemote(g placed, c *Cursor) Destination {
	mp, exists := g.placement()
	if !exists {
		return Destination{Kind: Gone}
	}
	h := r.directory.get(g.GroupID())
	if c.Hint.Term > h.Term {
		h = c.Hint
	}
	if c.term = h.Term; r.Reachable(h.Leader) {
		return Destination{Remote, h.Leader}
	}
	nodes := slices.DeleteFunc(cluster.NodeIDs(mp.Holders()), func(node uint64) bool { return !r.Reachable(node) })
	if len(nodes) == 0 {
		return Destination{Kind: Wait}
	}
	first := max(0, slices.Index(nodes, cluster.NodeID(mp.Preferred)))
	return Destination{Remote, nodes[(first+c.refusals)%len(nodes)]}
}

// Learn takes the hint from a rejection by a node. It returns true if the hint names a new destination, which may be tried at once.
func (c *Cursor) Learn(h cluster.Hint, by uint64) bool {
	if c.refusals++; h.Leader == 0 || h.Leader == by || h.Term < c.Hint.Term || h == c.Hint {
		return false
	}
	c.Hint = h
	return true
}

const (
	// CallGrace is added to the deadline of a call, because the other node has the same deadline and its reply may be in flight.
	CallGrace = 200 * time.Millisecond
	// movedGrace is how long a deposed leader has to answer the requests that it held during the transfer.
	movedGrace = time.Second
)

// Overdue reports whether to stop waiting for a call to node, given its age and how long ago its deadline passed (negative = not yet).
func (c *Cursor) Overdue(g Group, node uint64, age, late time.Duration) bool {
	l := g.Leadership()
	return late >= CallGrace || age >= movedGrace && l.Term > c.term && l.Leader != 0 && l.Leader != node
}
