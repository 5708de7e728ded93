package pins

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) register() {
	s.cfg.Broker.Register(broker.Command{Run: broker.Handle(s.getPin), Authorize: broker.ByHandler})
}

func (s *Service) getPin(ctx context.Context, a *broker.Access, q *wire.GetPin) (wire.Reply, error) {
	pin, err := s.pin(ctx, a, q.Object)
	if err == nil && pin == "" { // the client will continue without a pin, so this node must not lag
		if !a.SyncCatalog() {
			return nil, wire.ErrTransientNotAccepted
		}
		pin, err = s.pin(ctx, a, q.Object)
	}
	if pin == "" {
		return nil, err
	}
	return &pin, nil
}

// pin returns "" for an object that does not exist, or that the user may not see.
func (s *Service) pin(ctx context.Context, a *broker.Access, o wire.Object) (wire.Pins, error) {
	var visible bool
	stream, t := a.Catalog.Topic(o.Stream, o.Topic)
	if o.Kind == wire.ObjectKafkaTopic {
		t = a.Catalog.KafkaTopic(o.Name.String())
	}
	switch seesTopic := t != nil && a.MayTopic(metadata.ActionRoute, t); o.Kind {
	case wire.ObjectStream:
		visible = stream != nil && a.May(metadata.Action{Rule: metadata.RuleReadTopics}, metadata.StreamResource(stream))
	case wire.ObjectTopic, wire.ObjectKafkaTopic:
		visible = seesTopic
	case wire.ObjectConsumerGroup:
		group := wire.Consumer{Kind: wire.ConsumerGroup, ID: o.Name}
		visible = seesTopic && a.May(metadata.ActionDescribeTopic, metadata.ConsumerResource(t, group))
	case wire.ObjectQueue:
		visible = seesTopic && a.Catalog.CheckQueue(a.Subject(), acl.Describe, o.Name.String(), t).Decision.Allowed()
	case wire.ObjectUser, wire.ObjectPermissions:
		visible = a.May(metadata.ActionReadUsers, metadata.ClusterResource())
	case wire.ObjectMirror, wire.ObjectNode:
		visible = a.May(metadata.ActionReadServers, metadata.ClusterResource())
	case wire.ObjectKafkaGroup:
		return s.pinKafkaGroup(ctx, a, o)
	case wire.ObjectToken:
		return a.Catalog.Pin(a.User(), o), nil
	default:
		return "", wire.ErrInvalidCommand
	}
	if !visible {
		return "", nil
	}
	return a.Catalog.Pin(0, o), nil
}

func (s *Service) pinKafkaGroup(ctx context.Context, a *broker.Access, o wire.Object) (pin wire.Pins, err error) {
	err = s.cfg.Groups.AskCoordinator(ctx, a.Subject(), acl.Describe, o.Name.String(), &wire.GetPin{Object: o}, &pin)
	if errors.Is(err, wire.ErrUnauthorized) || errors.Is(err, wire.ErrConsumerGroupNameNotFound) {
		return "", nil
	}
	return pin, err
}
