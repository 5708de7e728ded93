package store

import (
	"time"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Activity is [coordinator.Leader.Activity], or nothing on a follower. It does not confirm the leadership, and so wakes no replica.
func (c *Coordinator) Activity(within, lasting time.Duration, wanted func(id string) bool) (groups []coordinator.Activity) {
	c.do(func(l *coordinator.Leader) { groups = l.Activity(within, lasting, wanted) })
	return groups
}

// MayDescribe reports whether this node leads the coordinator, and has a group that the user may describe.
func (c *Coordinator) MayDescribe(cat *metadata.Catalog, who metadata.Subject, group string) (may bool) {
	if cat.UserByID(who.User) != nil {
		c.do(func(l *coordinator.Leader) { may = l.MayDescribe(callerOf(cat, who), group) })
	}
	return may
}
