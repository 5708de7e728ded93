package admin

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerKafkaGroups() {
	logBoundsCall.Handle(s.cfg.Router, s.serveLogBounds)
	refuse := broker.RefuseWith(func(r *wire.KafkaGroupChange, why wire.Refusal) { r.Status, r.Reason = why.Code, why.Reason })
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.getKafkaGroup), Authorize: broker.ByHandler, Timeout: store.CommitWait},
		broker.Command{Run: broker.Handle(s.setKafkaOffsets), Authorize: broker.ByHandler, Timeout: store.CommitWait},
		broker.Command{Run: broker.Handle(s.deleteKafkaGroup), Authorize: broker.ByHandler, Timeout: store.CommitWait},
		broker.Command{Run: broker.Handle(s.describeKafkaGroups), Authorize: broker.ByHandler},
		broker.Command{Run: broker.Handle(s.seekKafkaGroup), Feature: metadata.WholeKafkaGroups, Authorize: broker.ByHandler, Refusal: refuse},
		broker.Command{Run: broker.Handle(s.removeKafkaGroup), Feature: metadata.WholeKafkaGroups, Authorize: broker.ByHandler, Refusal: refuse},
	)
}

func (s *Service) getKafkaGroup(ctx context.Context, a *broker.Access, q *wire.GetKafkaGroup) (wire.Reply, error) {
	return s.onGroupInTopic(ctx, a, acl.Describe, q.Group, q)
}

func (s *Service) setKafkaOffsets(ctx context.Context, a *broker.Access, q *wire.SetKafkaOffsets) (wire.Reply, error) {
	return s.onGroupInTopic(ctx, a, acl.Read, q.Group, q)
}

func (s *Service) deleteKafkaGroup(ctx context.Context, a *broker.Access, q *wire.DeleteKafkaGroup) (wire.Reply, error) {
	return s.onGroupInTopic(ctx, a, acl.Delete, q.Group, q)
}

// onGroupInTopic has a group's coordinator run a command on the group's offsets in one topic.
func (s *Service) onGroupInTopic(
	ctx context.Context, a *broker.Access, op acl.Operation, ref wire.KafkaGroupRef, q wire.Request,
) (wire.Reply, error) {
	t, err := a.RequireTopic(store.KafkaGroupAction(q), ref.Stream, ref.Topic)
	switch {
	case err != nil:
		return nil, err
	case !a.Catalog.Supports(metadata.KafkaAdmin):
		return nil, wire.ErrFeatureUnavailable
	case a.Catalog.Coordinators() == nil && q.Code() != wire.CodeSetKafkaOffsets:
		return nil, wire.ErrConsumerGroupNameNotFound
	}
	return a.OnCoordinator(op, metadata.GroupResource(ref.Name).Resource, func() (wire.Reply, error) {
		if op == acl.Describe {
			group := new(wire.KafkaGroup)
			return group, s.runGroupCommand(ctx, a.Subject(), ref.Name, q, group)
		}
		if err := s.runGroupCommand(ctx, a.Subject(), ref.Name, q, nil); err != nil {
			return nil, err
		}
		s.recordGroupChange(a, q, ref.Name, "topic", t.Kafka.Name)
		return nil, nil
	})
}

func (s *Service) recordGroupChange(a *broker.Access, q wire.Request, group, key string, value any) {
	s.cfg.Logger.Info("Kafka group changed", "command", q.Code(), "user", a.UserName(), "group", group, key, value)
	a.Audit(nil, 0, q.Code().String(), metadata.GroupResource(group), key, value)
}

// TopicsWithKafkaGroups returns the topics in which Kafka groups have offsets, as pairs of stream id and topic id.
func (s *Service) TopicsWithKafkaGroups(ctx context.Context) (map[[2]uint32]bool, error) {
	offsets, err := s.cfg.Router.KafkaOffsets(ctx, store.OffsetQuery{})
	topics := map[[2]uint32]bool{}
	for _, o := range offsets {
		topics[[2]uint32{o.Partition.Stream, o.Partition.Topic}] = true
	}
	return topics, err
}
