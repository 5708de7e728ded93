package coordinator

import (
	"maps"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Activity is the logged state of a group that is in use.
type Activity struct {
	ID         string
	Members    []string // their ids
	Stopped    bool     // it has neither members nor a recent commit
	Generation int32
	HasEpoch   bool     // Generation is the epoch of a consumer group
	Assigned   []Member // empty during a rebalance
	Offsets    []ActiveOffset
}

// ActiveOffset is a committed offset. Recent means that the group has committed in its topic recently, or shortly before it stopped.
type ActiveOffset struct {
	Key
	Offset int64
	Recent bool
}

// Activity returns the classic and consumer groups that have members or have committed within a time. Of the stopped ones, it returns those
// that are wanted, and those with offsets that have just lost a member or were in use for at least lasting. It does not visit the offsets
// of other groups.
func (l *Leader) Activity(within, lasting time.Duration, wanted func(id string) bool) (groups []Activity) {
	cutoff := l.timestamp() - within
	for id, g := range l.state.groups {
		committed := g.lastCommit()
		stopped := g.memberCount() == 0 && committed <= cutoff
		notable := len(g.offsets) > 0 && (g.changed > cutoff || max(g.changed, committed)-g.created >= lasting)
		if g.isShare() || stopped && !notable && !wanted(id) {
			continue
		}
		recent := cutoff
		if stopped {
			recent = committed - within
		}
		a := Activity{id, g.memberIDs(), stopped, g.generation.Number, g.consumers != nil, slices.Clone(g.assignedMembers()), nil}
		a.Offsets = make([]ActiveOffset, 0, len(g.offsets))
		for _, o := range g.offsets {
			a.Offsets = append(a.Offsets, ActiveOffset{o.Key, o.Offset, g.topics[o.topic()].committed > recent})
		}
		groups = append(groups, a)
	}
	return groups
}

func (g *storedGroup) lastCommit() (at time.Duration) {
	for _, t := range g.topics {
		at = max(at, t.committed)
	}
	return at
}

func (g *storedGroup) memberIDs() (ids []string) {
	if g.consumers != nil {
		return slices.Collect(maps.Keys(g.consumers.members))
	}
	for i := range g.generation.Members {
		ids = append(ids, g.generation.Members[i].ID)
	}
	return ids
}

// MayDescribe reports whether a group is logged, and the caller may describe it.
func (l *Leader) MayDescribe(who Caller, id string) bool {
	return l.state.groups[id] != nil && l.mayUseGroup(who, acl.Describe, id)
}
