package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ownerRule predicts a coordinator's last word on a decision [metadata.ByOwnership], from its description of the group or transactional
// id. It is true if the coordinator does not answer.
type ownerRule func(actionObject, context.Context) bool

func (o actionObject) usesTransaction(ctx context.Context) bool {
	t, _, err := o.service.DescribeTransaction(ctx, o.Client(), o.name)
	if err != nil {
		return !errors.Is(err, wire.ErrUnauthorized)
	}
	return t.User == "" || t.User == o.Catalog.UserByID(o.User()).Name
}

// usesGroup relies on the coordinator applying the same rule to a description, unless an ACL decides that.
func (o actionObject) usesGroup(ctx context.Context) bool {
	if o.decideGroup(acl.Describe).Reason == metadata.ByACL {
		return o.consumesWholeGroup(ctx)
	}
	_, err := o.service.kafkaGroup(ctx, o.who, o.name)
	return !errors.Is(err, wire.ErrUnauthorized)
}

func (o actionObject) deletesGroup(ctx context.Context) bool {
	return o.usesGroup(ctx) && o.consumesWholeGroup(ctx)
}

func (o actionObject) consumesWholeGroup(ctx context.Context) bool {
	g, err := o.service.kafkaGroup(ctx, metadata.Subject{User: metadata.RootUser}, o.name) // the user's view omits forbidden topics
	check := store.GroupCaller(o.Catalog, o.Client()).Check
	return err != nil || !slices.ContainsFunc(g.Offsets, func(at wire.KafkaGroupOffset) bool {
		_, allowed := check(coordinator.Key{Partition: coordinator.Partition{Stream: at.StreamID, Topic: at.TopicID}})
		return !allowed
	})
}
