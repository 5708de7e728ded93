package coordinator

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Activity is the logged state of a group that is in use.
type Activity struct {
	ID         string
	Members    int
	Stopped    bool // it has neither members nor a recent commit
	Generation int32
	Assigned   []Member // empty during a rebalance
	Offsets    []ActiveOffset
}

// ActiveOffset is a committed offset. Recent means that the group has recently committed in its topic.
type ActiveOffset struct {
	Key
	Offset int64
	Recent bool
}

// Activity returns the classic and consumer groups that have members, have committed within a time, or are wanted anyway. It does not
// visit the offsets of other groups.
func (l *Leader) Activity(within time.Duration, wanted func(id string) bool) (groups []Activity) {
	cutoff := l.timestamp() - within
	for id, g := range l.state.groups {
		stopped := g.memberCount() == 0 && !g.committedAfter(cutoff)
		if g.isShare() || stopped && !wanted(id) {
			continue
		}
		a := Activity{id, g.memberCount(), stopped, g.generation.Number, slices.Clone(g.assignedMembers()), nil}
		a.Offsets = make([]ActiveOffset, 0, len(g.offsets))
		for _, o := range g.offsets {
			a.Offsets = append(a.Offsets, ActiveOffset{o.Key, o.Offset, g.topics[o.topic()].committed > cutoff})
		}
		groups = append(groups, a)
	}
	return groups
}

func (g *storedGroup) committedAfter(cutoff time.Duration) bool {
	for _, t := range g.topics {
		if t.committed > cutoff {
			return true
		}
	}
	return false
}

// MayDescribe reports whether a group is logged, and the caller may describe it.
func (l *Leader) MayDescribe(who Caller, id string) bool {
	return l.state.groups[id] != nil && l.mayUseGroup(who, acl.Describe, id)
}
