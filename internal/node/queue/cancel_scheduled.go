package queue

import (
	"cmp"
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

type cancelRequest struct{ subscription, offset uint64 }

type cancelKeyRequest struct {
	subscription uint64
	key          []byte
}

// The replies have the partition's refusal, like that of listQuery.
var (
	cancelQuery = route.Query[cancelRequest, wire.CanceledMessages]{
		Kind: route.QueryQueueCancel, Effect: command.Idempotent, Primary: true, Reply: canceledCodec,
		Request: func(c *route.Coder, q *cancelRequest) { c.Fixed(&q.subscription, &q.offset) },
	}
	// cancelKeyQuery is not repeated after an unknown outcome, because newer messages may have the key.
	cancelKeyQuery = route.Query[cancelKeyRequest, wire.CanceledMessages]{
		Kind: route.QueryQueueCancelKey, Effect: command.Once, Primary: true, Reply: canceledCodec,
		Request: func(c *route.Coder, q *cancelKeyRequest) {
			c.Fixed(&q.subscription)
			c.Bytes(&q.key)
		},
	}
)

func canceledCodec(c *route.Coder, reply *wire.CanceledMessages) { c.Message(reply) }

// Cancel finishes the scheduled message at an offset, and returns 1, or 0 if it was finished already.
func (s *Service) Cancel(ctx context.Context, sub Subscribed, partition uint32, offset uint64) (canceled uint64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, scheduleWait)
	defer cancel()
	mp, ok := sub.Topic.Partition(partition)
	if !ok {
		return 0, wire.ErrPartitionNotFound
	}
	if command.Abandoned(ctx) {
		return 0, wire.ErrTransientNotAccepted
	}
	items := cancelQuery.Items([]store.Key{store.KeyOf(sub.Topic, mp)}, cancelRequest{sub.ID, offset})
	runWhereQuorum(ctx, s, &cancelQuery, items)
	result := items[0]
	switch result.Status {
	case 0:
		return result.Out.Count, result.Out.Refusal.Err()
	case wire.ErrTransientNotAccepted:
		return 0, command.Refusef(result.Status, "partition %d did not answer: nothing was canceled", partition)
	case wire.ErrTransientNotCommitted:
		return 0, command.Refusef(result.Status, "partition %d has not confirmed the cancellation: it is safe to repeat", partition)
	}
	return 0, result.Status
}

func (s *Service) runCancel(ctx context.Context, j *route.Job, in cancelRequest) (reply wire.CanceledMessages, _ error) {
	q, err := s.openQueue(ctx, j, in.subscription)
	if err != nil {
		return reply, err
	}
	result, err := q.Cancel(ctx, in.offset)
	switch {
	case err != nil:
	case result == Canceled:
		reply.Count = 1
	case result == NotScheduled:
		err = command.Refusef(wire.ErrNotScheduled, "the record at offset %d of partition %d is not scheduled: it has no delivery time, or is "+
			"due already", in.offset, j.Part.ID)
	case result == NoSuchMessage:
		err = command.Refusef(wire.ErrInvalidOffset, "partition %d has no committed record at offset %d", j.Part.ID, in.offset)
	}
	reply.Refusal, err = splitRefusal(err)
	return reply, err
}

// CancelKey finishes the scheduled messages with a key in all partitions, and counts them. A partition that fails does not stop the
// others. Once any may have canceled a message, the error is status 57, and names the partitions that may still have some.
func (s *Service) CancelKey(ctx context.Context, sub Subscribed, key []byte) (canceled uint64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, scheduleWait)
	defer cancel()
	if command.Abandoned(ctx) {
		return 0, wire.ErrTransientNotAccepted
	}
	items := cancelKeyQuery.Items(store.KeysOf(sub.Topic), cancelKeyRequest{sub.ID, key})
	runWhereQuorum(ctx, s, &cancelKeyQuery, items)
	var failed []uint32
	var lasting error
	inDoubt := false
	for _, it := range items {
		canceled += it.Out.Count
		err := cmp.Or(route.ErrorOf(it.Status), it.Out.Refusal.Err())
		if err == nil {
			continue
		}
		failed = append(failed, it.Key.ID)
		inDoubt = inDoubt || it.Status == wire.ErrTransientNotCommitted
		if !isTransient(it.Status) {
			lasting = cmp.Or(lasting, err)
		}
	}
	const incomplete = "%s may still have scheduled records with the key (%v); %d are confirmed as canceled"
	switch {
	case len(failed) == 0:
		return canceled, nil
	case canceled == 0 && !inDoubt && errors.Is(lasting, wire.ErrResourceNotFound):
		return 0, wire.ErrTransientNotAccepted // a recovery may have replaced the topic, so the client tries its name again
	case canceled == 0 && !inDoubt && lasting != nil:
		return 0, lasting
	case canceled == 0 && !inDoubt:
		return 0, command.Refusef(wire.ErrTransientNotAccepted, "%s did not answer: nothing was canceled", namePartitions(failed))
	case lasting != nil:
		return canceled, command.Refusef(wire.ErrTransientNotCommitted, incomplete, namePartitions(failed), lasting, canceled)
	}
	return canceled, command.Refusef(wire.ErrTransientNotCommitted, incomplete, namePartitions(failed), "no answer", canceled)
}

func (s *Service) runCancelKey(ctx context.Context, j *route.Job, in cancelKeyRequest) (reply wire.CanceledMessages, _ error) {
	if j.Syncing.Err() != nil {
		return reply, wire.ErrTransientNotAccepted // left to the next round, as in runReset
	}
	q, err := s.openQueue(ctx, j, in.subscription)
	if err != nil {
		return reply, err
	}
	reply.Count, err = q.CancelKey(ctx, in.key)
	reply.Refusal, err = splitRefusal(err)
	return reply, err
}
