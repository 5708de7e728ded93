package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ParticipantOf returns a partition as the participant of a transaction.
func ParticipantOf(k store.Key) txn.Participant {
	return txn.Participant{Stream: k.Stream, Topic: k.Topic, Partition: k.ID, Created: k.Created}
}

// KeyOfParticipant is the inverse of [ParticipantOf].
func KeyOfParticipant(p txn.Participant) store.Key {
	return store.Key{Stream: p.Stream, Topic: p.Topic, ID: p.Partition, Created: p.Created}
}

// grantHeader begins the body of cluster.CodeGrant. A block with the transactional id and then the participants follow it. The reply is the
// transaction's number u64.
type grantHeader struct {
	User         store.Client
	Producer     txn.Producer
	Add, Durable bool
}

// Grant asks the coordinator of a transactional id for the number of the open transaction. The caller has authorized the participants. It
// waits for the coordinator until ctx ends, and for at most the hold time; then it fails with 58.
func (r *Router) Grant(ctx context.Context, user store.Client, req txn.GrantRequest) (txn.Number, error) {
	c := r.CoordinatorAt(metadata.CoordinatorOf(req.ID))
	if c == nil {
		return 0, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Hold)
	defer cancel()
	body := appendBlock(appendFixed(nil, grantHeader{user, req.Producer, req.Add, req.Durable}), []byte(req.ID))
	payload, code := c.call(ctx, cluster.CodeGrant, appendFixed(body, req.Participants), r.serveGrant)
	if code == 0 && len(payload) != 8 {
		code = wire.ErrInvalidCommand
	}
	if code != 0 {
		return 0, code
	}
	return txn.Number(le.Uint64(payload)), nil
}

// GrantFor gets a producer's grants for local partitions, in their order, with one call. add is [txn.GrantRequest.Add].
func (r *Router) GrantFor(
	ctx context.Context, user store.Client, id string, producer txn.Producer, add bool, parts []*store.Partition,
) ([]txn.Grant, error) {
	req, grants := txn.GrantRequest{ID: id, Producer: producer, Add: add}, make([]txn.Grant, len(parts))
	cat := r.cfg.Store.Catalog()
	for i, part := range parts {
		grants[i] = txn.Grant{Producer: producer, Seen: part.Seen()} // before the call, so that every marker of its number comes later
		req.Participants = append(req.Participants, ParticipantOf(part.Key))
		if t, _, exists := part.Key.Find(cat); exists && t.Config.Durability == wire.DurabilityPersisted {
			req.Durable = true
		}
	}
	number, err := r.Grant(ctx, user, req)
	if err != nil {
		return nil, err
	}
	for i := range grants {
		grants[i].Number = number
	}
	return grants, nil
}

func (r *Router) serveGrant(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	var h grantHeader
	d := decoder{rest: body}
	d.fixed(&h)
	req := txn.GrantRequest{ID: string(d.block()), Producer: h.Producer, Add: h.Add, Durable: h.Durable}
	if req.Participants = decodeAll[txn.Participant](&d); d.err != nil {
		return nil, wire.ErrInvalidCommand
	}
	number, err := store.CallLeaderAs(ctx, c, h.User, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Number, error)) {
		l.Grant(who, req, reply)
	})
	return le.AppendUint64(nil, uint64(number)), coordinator.Code(err)
}

// decodeAll reads values of a fixed size up to the end of the input.
func decodeAll[T any](d *decoder) (values []T) {
	for d.more() {
		var v T
		d.fixed(&v)
		values = append(values, v)
	}
	return values
}
