package replica

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/replica/lag"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// This file connects leaders to package lag. A group sleeps only while all replicas that are up have the whole log, so a sleeping group
// needs a tracker only for those that are down.

// Location names a group's replica on a node.
type Location struct {
	Group GroupID
	Node  uint64
}

// OutOfSync is the set of followers that are out of sync, in the groups that a node leads or has just led. It is safe for concurrent use.
type OutOfSync struct {
	mu        sync.RWMutex
	followers map[Location]time.Duration // the monotonic time at which each lapses; 0 while this node leads
	clock     clock.Clock
	changed   chan struct{} // capacity 1
}

// OutOfSync returns this node's set.
func (h *Host) OutOfSync() *OutOfSync { return &h.outOfSync }

// Has reports whether a follower is in the set.
func (o *OutOfSync) Has(l Location) bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	until, found := o.followers[l]
	return found && (until == 0 || o.clock.Mono() < until)
}

// Expire removes the followers that have lapsed.
func (o *OutOfSync) Expire() {
	o.mu.Lock()
	defer o.mu.Unlock()
	before, now := len(o.followers), o.clock.Mono()
	maps.DeleteFunc(o.followers, func(_ Location, until time.Duration) bool { return until != 0 && until <= now })
	if len(o.followers) < before {
		o.noteChange()
	}
}

// All returns the followers in no particular order.
func (o *OutOfSync) All() []Location {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return slices.Collect(maps.Keys(o.followers))
}

// Changed is signaled after each change. It has one receiver.
func (o *OutOfSync) Changed() <-chan struct{} { return o.changed }

func (o *OutOfSync) set(l Location, out bool, until time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.followers == nil {
		o.followers = map[Location]time.Duration{}
	}
	if out {
		o.followers[l] = until
	} else {
		delete(o.followers, l)
	}
	o.noteChange()
}

// noteChange requires o.mu.
func (o *OutOfSync) noteChange() {
	if len(o.followers) == 0 {
		o.followers = nil // a map never shrinks
	}
	select {
	case o.changed <- struct{}{}:
	default:
	}
}

// startLag gives the group a tracker if it has none, and returns the end of its log.
func (g *Group) startLag() lag.Mark {
	end := lag.Mark{At: g.shard.lastTick, Index: g.last.Load(), Bytes: g.log.Appended()}
	if g.lag == nil {
		g.lag = lag.New(g.host.cfg.electionTimeout(), end)
	}
	return end
}

// SleepsWithout implements presence.Replica. Those replicas stay out of sync after their nodes return, until the leader has checked them.
func (p *participant) SleepsWithout(nodes []uint64) {
	g := (*Group)(p)
	g.notices.dropWithheld()
	if len(nodes) == 0 {
		g.forgetLag()
		return
	}
	ids := make([]uint64, len(nodes))
	for i, node := range nodes {
		ids[i] = g.members.Load().OnNode(node)
	}
	g.startLag()
	g.lag.SetOutOfSync(ids, g.reportLag)
}

// trackLag is called on each tick of a leader.
func (g *Group) trackLag() {
	end := g.startLag()
	followers, self := make([]lag.Follower, 0, 4), g.members.Load().Self()
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == self {
			return
		}
		node, suspect := membership.Node(id), g.recovery.FollowerSuspect(id)
		responsive := g.responsive(node)
		followers = append(followers, lag.Follower{
			ID: id, Match: pr.Match, Absent: !responsive, Suspect: suspect, Confirmed: g.host.controls == nil || g.presence.Follows(node),
		})
		if suspect && responsive && g.caughtUp(id, pr) {
			g.recovery.Probe(id) // it does not announce its recovery
		}
	})
	g.lag.Observe(end, followers, g.reportLag)
}

// forgetLag must be called when the group falls asleep or stops leading. The next leader needs half an election timeout to find the
// followers that are out of sync, so a former leader lists them for a whole one.
func (g *Group) forgetLag() {
	if g.lag == nil {
		return
	}
	h, deposed := g.host, g.leadTerm == 0
	g.lag.Observe(lag.Mark{}, nil, func(id uint64, _ bool) {
		h.outOfSync.set(Location{g.cfg.ID, membership.Node(id)}, deposed, h.cfg.Clock.Mono()+h.cfg.electionTimeout())
	})
	g.lag = nil
}

func (g *Group) reportLag(id uint64, out bool) {
	g.host.outOfSync.set(Location{g.cfg.ID, membership.Node(id)}, out, 0)
}

// caughtUp reports whether a follower is close enough to this leader to take over, or to become a voter.
func (g *Group) caughtUp(id uint64, pr tracker.Progress) bool {
	return pr.State == tracker.StateReplicate && g.lag.CaughtUp(id, pr.Match, g.commit.Load())
}

// HasSuspectReplica reports whether this node's replica of a group is suspect. Any goroutine.
func (h *Host) HasSuspectReplica(id GroupID) bool { return h.dir.Suspects.Of(id) != 0 }

// KeepsUpWith reports whether a follower's disk can write what its leader's can. Any goroutine.
func (h *Host) KeepsUpWith(follower, leader uint64) bool {
	return h.Condition(follower).CanWrite() || !h.Condition(leader).CanWrite()
}
