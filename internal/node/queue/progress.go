package queue

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

type progressRequest struct {
	subscription uint64
	withSkipped  bool // older nodes neither send nor read it
}

// The reply of progressQuery has the format that the request selects: see progressCodec.
var progressQuery = route.Query[progressRequest, []byte]{
	Kind: route.QueryQueueProgress, Effect: command.Read, Primary: true, Reply: (*route.Coder).Bytes,
	Request: func(c *route.Coder, q *progressRequest) {
		if c.Fixed(&q.subscription); c.Optional(true) {
			c.Fixed(&q.withSkipped)
		}
	},
}

func progressCodec(withSkipped bool) route.Codec[wire.QueuePartition] {
	return func(c *route.Coder, p *wire.QueuePartition) {
		c.Fixed(&p.Unavailable, &p.Start, &p.End, &p.Backlog, &p.Locked, &p.Delayed, &p.Dead, &p.OldestAgeMillis, &p.Redelivered, &p.DeadLettered)
		if withSkipped {
			c.Fixed(&p.Skipped, &p.Trimmed)
		}
		c.Text(&p.Problem)
	}
}

// Progress returns the partitions of each queue, as their primaries report them.
func (s *Service) Progress(ctx context.Context, queues ...Subscribed) [][]wire.QueuePartition {
	var items []route.Item[progressRequest, []byte]
	withSkipped := s.cfg.Store.Catalog().Supports(metadata.SkippedCounts)
	for _, sub := range queues {
		items = append(items, progressQuery.Items(store.KeysOf(sub.Topic), progressRequest{sub.ID, withSkipped})...)
	}
	progressQuery.Report(ctx, s.cfg.Router, items)
	all := make([][]wire.QueuePartition, len(queues))
	for i, sub := range queues {
		for range sub.Topic.Partitions {
			p, err := route.Decode(progressCodec(withSkipped), items[0].Out) // which is empty if the item has failed
			p.ID, p.Unavailable = items[0].Key.ID, p.Unavailable || err != nil
			all[i], items = append(all[i], p), items[1:]
		}
	}
	s.addActivity(ctx, queues, all)
	return all
}

func (s *Service) runProgress(ctx context.Context, j *route.Job, in progressRequest) ([]byte, error) {
	q, err := s.openQueue(ctx, j, in.subscription)
	if errors.Is(err, errQueueStart) {
		return route.Encode(progressCodec(in.withSkipped), wire.QueuePartition{Unavailable: true, Problem: err.Error()}), nil
	} else if err != nil {
		return nil, err
	}
	p := q.Status(ctx)
	if p.Unavailable {
		return nil, wire.ErrTransientNotAccepted
	}
	return route.Encode(progressCodec(in.withSkipped), p.QueuePartition), nil
}

func (s *Service) openQueue(ctx context.Context, j *route.Job, subscription uint64) (*Local, error) {
	if ctx.Err() != nil {
		return nil, wire.ErrTransientNotAccepted
	}
	return s.Open(ctx, j.Part, subscription)
}
