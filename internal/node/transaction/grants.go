package transaction

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

// ParticipantOf returns a partition as the participant of a transaction.
func ParticipantOf(k store.Key) txn.Participant {
	return txn.Participant{Stream: k.Stream, Topic: k.Topic, Partition: k.ID, Created: k.Created}
}

// KeyOfParticipant is the inverse of [ParticipantOf].
func KeyOfParticipant(p txn.Participant) store.Key {
	return store.Key{Stream: p.Stream, Topic: p.Topic, ID: p.Partition, Created: p.Created}
}

// flushFlag is the field of a call without which a coordinator of release 0.7.0 would not have a transaction's records flushed. It is
// always sent as true, and ignored when it is received.
func flushFlag() *bool { return new(true) }

type grantRequest struct {
	txn.GrantRequest

	user store.Client
}

var grantCall = route.CoordinatorCall[grantRequest, txn.Number]{
	Code: cluster.CodeGrant, Effect: stepEffect, Reply: route.Fixed[txn.Number],
	Request: func(c *route.Coder, q *grantRequest) {
		c.Client(&q.user)
		c.Fixed(&q.Producer, &q.Add, flushFlag())
		c.TextBlock(&q.ID)
		route.FixedList(c, &q.Participants)
	},
}

// Grant asks the coordinator of a transactional id for the number of the open transaction. The caller has authorized the participants. It
// waits for the coordinator until ctx ends, and for at most the hold time; then it fails with 58.
func (s *Service) Grant(ctx context.Context, user store.Client, req txn.GrantRequest) (txn.Number, error) {
	req.Participants = slices.Clone(req.Participants) // a local coordinator may use them after a timeout
	number, code := callCoordinator(ctx, s.cfg.Router, &grantCall, req.ID, grantRequest{req, user})
	return number, route.ErrorOf(code)
}

// GrantFor gets a producer's grants for local partitions, in their order, with one call. add is [txn.GrantRequest.Add].
func (s *Service) GrantFor(
	ctx context.Context, user store.Client, id string, producer txn.Producer, add bool, parts []*store.Partition,
) ([]txn.Grant, error) {
	req, grants := txn.GrantRequest{ID: id, Producer: producer, Add: add}, make([]txn.Grant, len(parts))
	for i, part := range parts {
		grants[i] = txn.Grant{Producer: producer, Seen: part.Seen()} // before the call, so that every marker of its number comes later
		req.Participants = append(req.Participants, ParticipantOf(part.Key))
	}
	number, err := s.Grant(ctx, user, req)
	if err != nil {
		return nil, err
	}
	for i := range grants {
		grants[i].Number = number
	}
	return grants, nil
}

func serveGrant(ctx context.Context, c *store.Coordinator, q grantRequest) (txn.Number, error) {
	return runAs(ctx, c, q.user, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Number, error)) {
		l.Grant(who, q.GrantRequest, reply)
	})
}
