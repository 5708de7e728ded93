package queue

import (
	"context"
	"encoding/binary"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var le = binary.LittleEndian

// Queue is a queue on one topic, wherever the primaries are. It checks no permissions. Its methods may be called from any goroutine.
type Queue struct {
	queueKey

	s         *Service
	receivers receivers
	// parallel has the requests with wire.ReceiveInParallel, whose watches on other nodes only stand by.
	parallel receivers
}

// queueKey identifies a subscription. Its id is a log index, so a later topic with the same ids never has it.
type queueKey struct {
	stream, topic uint32
	subscription  uint64
}

// findTopic returns nil if the subscription has ended.
func (k queueKey) findTopic(cat *metadata.Catalog) *metadata.Topic {
	if _, t := cat.Topic(wire.ID(k.stream), wire.ID(k.topic)); t != nil {
		if _, ok := t.SubscriptionByID(k.subscription); ok {
			return t
		}
	}
	return nil
}

// partition finds a partition in the current catalog.
func (q *Queue) partition(id uint32) (*route.Partition, error) {
	t := q.findTopic(q.s.cfg.Store.Catalog())
	if t == nil {
		return nil, wire.ErrQueueNotFound
	}
	mp, ok := t.Partition(id)
	if !ok {
		return nil, wire.ErrPartitionNotFound
	}
	return q.s.cfg.Router.Partition(store.KeyOf(t, mp)), nil
}

// openLocally returns the queue in a partition that this node leads. It does not wait for a replica to start.
func (q *Queue) openLocally(ctx context.Context, partition uint32) (*Local, error) {
	part, err := q.partition(partition)
	if err != nil {
		return nil, err
	}
	if local := part.Local(); local != nil && local.Running() {
		return q.s.Open(ctx, local, q.subscription)
	}
	return nil, wire.ErrTransientNotAccepted
}

// newRequest returns a call whose body begins with the subscription's id u64.
func (q *Queue) newRequest(code wire.Code) *cluster.Request {
	return &cluster.Request{
		Operation: wire.OpNonReplicated, Code: code, Position: q.s.cfg.Store.Catalog().Index(), Stream: q.stream, Topic: q.topic,
		Wait: store.ReadWait, Body: le.AppendUint64(make([]byte, 0, 128), q.subscription),
	}
}

// servedQueue returns the queue of a call and the rest of its body, or else the rejection.
func (s *Service) servedQueue(ctx context.Context, req *cluster.Request) (q *Queue, body []byte, rejected *cluster.Reply) {
	switch {
	case len(req.Body) < 8:
		return nil, nil, &cluster.Reply{Status: wire.ErrInvalidCommand}
	case !s.cfg.Store.AwaitMetadata(ctx, req.Position):
		return nil, nil, cluster.Refusal(cluster.Hint{})
	}
	return &Queue{queueKey: queueKey{req.Stream, req.Topic, le.Uint64(req.Body)}, s: s}, req.Body[8:], nil
}
