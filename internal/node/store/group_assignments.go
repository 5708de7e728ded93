package store

import (
	"context"
	"iter"
	"net/netip"
	"strings"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// startAssignments computes the target assignments that are due, each on a goroutine of its own. The machine limits their number.
func (c *Coordinator) startAssignments() {
	for {
		a := c.machine.NextAssignment()
		if a == nil || !c.store.spawn(func() { c.computeAssignment(a) }) {
			return
		}
	}
}

func (c *Coordinator) computeAssignment(a *coordinator.Assignment) {
	ctx, cancel := context.WithTimeout(c.store.ctx, ReadWait)
	defer cancel()
	if !a.NeedsSync || c.store.SyncMetadata(ctx) {
		a.Compute(c.store.ctx, c.store.groupCatalog())
	}
	c.do(func(l *coordinator.Leader) { l.FinishAssignment(a) })
	for more := true; more; { // other groups get the lock in between
		more = false
		c.do(func(l *coordinator.Leader) { more = l.ResumeWaiters(a) })
	}
}

// groupCatalog is the catalog as consumer groups see it.
type groupCatalog struct{ cat *metadata.Catalog }

func (s *Store) groupCatalog() coordinator.Catalog { return groupCatalog{s.Catalog()} }

func (g groupCatalog) Index() uint64 { return g.cat.Index() }

func (g groupCatalog) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for t := range g.cat.Topics() {
			if !yield(t.Kafka.Name) {
				return
			}
		}
	}
}

func (g groupCatalog) Topic(name string) (*coordinator.Topic, int32) {
	t := g.cat.KafkaTopic(name)
	if t == nil {
		return nil, 0
	}
	return g.describe(t), int32(len(t.Partitions))
}

func (g groupCatalog) RenamedSince(older coordinator.Catalog) map[string]uint64 {
	since, _ := older.(groupCatalog)
	renamed := map[string]uint64{}
	for before, after := range g.cat.ChangedTopics(since.cat) {
		if after != nil && after.Kafka.Renamed != 0 && (before == nil || before.Kafka.Renamed != after.Kafka.Renamed) {
			renamed[after.Kafka.Name] = after.Kafka.Renamed
		}
	}
	return renamed
}

func (g groupCatalog) TopicOf(k coordinator.Key) (*coordinator.Topic, bool) {
	if t := OffsetTopic(g.cat, k); t != nil {
		return g.describe(t), k.Incarnation >= t.OffsetsRestarted()
	}
	return nil, false
}

func (g groupCatalog) describe(t *metadata.Topic) *coordinator.Topic {
	return &coordinator.Topic{ID: g.cat.KafkaTopicID(t), Name: t.Kafka.Name, Created: t.Created, Incarnation: max(t.Created, t.Purged)}
}

func (g groupCatalog) Reader(login coordinator.Login) func(string) bool {
	return g.authorizer(login, metadata.ActionPoll)
}

func (g groupCatalog) Subscriber(login coordinator.Login) func(string) bool {
	return g.authorizer(login, metadata.ActionReadOffsets)
}

func (g groupCatalog) authorizer(login coordinator.Login, action metadata.Action) func(string) bool {
	address, _ := netip.ParseAddr(strings.TrimPrefix(login.Host, "/")) // the gateway has formatted it
	who := metadata.Subject{User: login.User.ID, Address: address, Groups: login.Groups}
	deleted := g.cat.UserDeleted(login.User.ID, login.User.CreatedAt)
	return func(name string) bool {
		return !deleted && g.cat.Authorize(who, action, g.cat.KafkaTopicResource(name)).Allowed()
	}
}

// TopicState returns what the topic with a Kafka name has to do with the mirrors of a group.
func TopicState(cat *metadata.Catalog, group, topic string) coordinator.TopicState {
	switch t := cat.KafkaTopic(topic); {
	case t == nil || len(t.Partitions) == 0:
	case t.ReadOnly() && cat.MirrorByID(t.Mirror.Mirror).MatchesGroup(group):
		return coordinator.TopicFollowed
	case t.Mirror != nil || t.Partitions[0].Mirrored:
		return coordinator.TopicCopied
	}
	return coordinator.TopicLocal
}
