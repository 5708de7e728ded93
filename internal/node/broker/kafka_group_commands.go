package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// kafkaGroupCommand answers 9030 to 9032 through the group's coordinator.
func kafkaGroupCommand(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	ref, _ := store.KafkaGroupOf(q)
	t, err := caller{c, cat, bound.user}.topic(store.KafkaGroupAction(q), ref.Stream, ref.Topic)
	switch {
	case err != nil:
		return nil, err
	case !cat.Supports(metadata.KafkaAdmin):
		return nil, wire.ErrFeatureUnavailable
	case cat.Coordinators() == nil && q.Code() != wire.CodeSetKafkaOffsets:
		return nil, wire.ErrConsumerGroupNameNotFound
	}
	return c.onCoordinator(bound.user, groupOperation(q), groupResource(ref.Name), func() (wire.Reply, error) {
		return c.runKafkaGroupCommand(bound, q, ref, t)
	})
}

func (c *Conn) runKafkaGroupCommand(bound *binding, q wire.Request, ref wire.KafkaGroupRef, t *metadata.Topic) (wire.Reply, error) {
	b := c.b
	ctx, cancel := context.WithTimeout(c.pinnedContext(bound), commitWait)
	defer cancel()
	if _, err := b.FindCoordinator(ctx, ref.Name); err != nil {
		return nil, err
	}
	mp := b.cfg.Metadata.Catalog().Coordinators()[metadata.CoordinatorOf(ref.Name)]
	payload, code := b.cfg.Router.Coordinator(mp).RunGroupCommand(ctx, c.subject(bound.user), q)
	switch {
	case code != 0:
		return nil, code
	case q.Code() != wire.CodeGetKafkaGroup:
		b.cfg.Logger.Info("Kafka group changed", "command", q.Code(), "user", b.userName(bound.user), "group", ref.Name, "topic", t.Kafka.Name)
		c.audit.admin(bound.user, q.Code().String(), metadata.GroupResource(ref.Name), "topic", t.Kafka.Name)
		return nil, nil
	}
	group := new(wire.KafkaGroup)
	return group, group.Decode(payload)
}

// groupOperation returns what a command does to its Kafka group.
func groupOperation(q wire.Request) acl.Operation {
	switch q.(type) {
	case *wire.SetKafkaOffsets, *wire.SeekKafkaGroup:
		return acl.Read
	case *wire.DeleteKafkaGroup, *wire.RemoveKafkaGroup:
		return acl.Delete
	}
	return acl.Describe
}

// TopicsWithKafkaGroups returns the topics in which Kafka groups have offsets, as pairs of stream id and topic id.
func (b *Broker) TopicsWithKafkaGroups(ctx context.Context) (map[[2]uint32]bool, error) {
	offsets, err := b.cfg.Router.KafkaOffsets(ctx, nil)
	topics := map[[2]uint32]bool{}
	for _, o := range offsets {
		topics[[2]uint32{o.Partition.Stream, o.Partition.Topic}] = true
	}
	return topics, err
}
