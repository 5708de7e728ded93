package broker

import (
	"errors"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/route"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// Errors of name resolution.
const (
	errNoStream    = wire.ErrStreamIdNotFound
	errNoTopic     = wire.ErrTopicIdNotFound
	errNoPartition = wire.ErrPartitionNotFound
)

// resolveConsumer resolves the names in a request and checks the user's permission. A missing stream or topic is reported before a
// missing permission, and a missing partition after it. member is the client whose group membership applies.
func (b *Broker) resolveConsumer(
	user uint32, member wire.U128, rule metadata.Rule, who wire.Consumer, stream, topic wire.Identifier, id uint32,
) (c store.Consumer, err error) {
	if who.Kind == wire.ConsumerGroup && rule == metadata.RulePollRouting { // a member's route is of no use to a sender
		rule = metadata.RulePoll
	}
	t, part, err := b.resolvePartition(user, rule, stream, topic, id)
	if err != nil {
		return c, err
	}
	return part.Consumer(t, who, member), nil
}

// resolvePartition is resolveConsumer for a request that names no consumer.
func (b *Broker) resolvePartition(
	user uint32, rule metadata.Rule, stream, topic wire.Identifier, id uint32,
) (*metadata.Topic, *route.Partition, error) {
	t, err := authorizeTopic(b.cfg.Metadata.Catalog(), user, rule, stream, topic)
	if err != nil {
		return nil, nil, err
	}
	part := b.findPartition(t, id)
	if part == nil {
		return nil, nil, errNoPartition
	}
	return t, part, nil
}

// findPartition returns nil if the partition does not exist.
func (b *Broker) findPartition(t *metadata.Topic, id uint32) *route.Partition {
	if mp, ok := t.Partition(id); ok {
		return b.partition(t, mp)
	}
	return nil
}

// partition returns a partition of t, whether or not this node has a replica.
func (b *Broker) partition(t *metadata.Topic, mp metadata.Partition) *route.Partition {
	return b.cfg.Router.Partition(store.KeyOf(t, mp))
}

// readableTopic resolves a topic and checks the permission to read it.
func (b *Broker) readableTopic(bound *binding, stream, topic wire.Identifier) (*metadata.Topic, error) {
	return authorizeTopic(b.cfg.Metadata.Catalog(), bound.user, metadata.RuleReadTopic, stream, topic)
}

// authorizeTopic resolves a topic and checks the user's permission on it.
func authorizeTopic(cat *metadata.Catalog, user uint32, rule metadata.Rule, stream, topic wire.Identifier) (*metadata.Topic, error) {
	s, t := cat.Topic(stream, topic)
	switch {
	case s == nil:
		return nil, errNoStream
	case t == nil:
		return nil, errNoTopic
	case !cat.Allows(user, rule, t.Stream, t.ID):
		return nil, wire.ErrUnauthorized
	}
	return t, nil
}

// topicOrNone is readableTopic for commands that answer nothing when there is none.
func (b *Broker) topicOrNone(bound *binding, stream, topic wire.Identifier) (*metadata.Topic, error) {
	t, err := b.readableTopic(bound, stream, topic)
	if errors.Is(err, errNoStream) || errors.Is(err, errNoTopic) {
		return nil, nil
	}
	return t, err
}
