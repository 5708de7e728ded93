package queue

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

var progressQuery = route.Query[uint64, wire.QueuePartition]{
	Kind: route.QueryQueueProgress, Effect: command.Read, Primary: true,
	Request: func(c *route.Coder, subscription *uint64) { c.Fixed(subscription, new(true)) }, // the flag asks for the skipped counts
	Reply: func(c *route.Coder, p *wire.QueuePartition) {
		c.Fixed(&p.Unavailable, &p.Start, &p.End, &p.Backlog, &p.Locked, &p.Delayed, &p.Dead, &p.OldestAgeMillis, &p.Redelivered, &p.DeadLettered)
		c.Fixed(&p.Skipped, &p.Trimmed)
		c.Text(&p.Problem)
	},
}

// Progress returns the partitions of each queue, as their primaries report them.
func (s *Service) Progress(ctx context.Context, queues ...Subscribed) [][]wire.QueuePartition {
	var items []route.Item[uint64, wire.QueuePartition]
	for _, sub := range queues {
		items = append(items, progressQuery.Items(store.KeysOf(sub.Topic), sub.ID)...)
	}
	progressQuery.Report(ctx, s.cfg.Router, items)
	all := make([][]wire.QueuePartition, len(queues))
	for i, sub := range queues {
		for range sub.Topic.Partitions {
			p := items[0].Out
			p.ID = items[0].Key.ID
			p.Unavailable = p.Unavailable || items[0].Status != 0
			all[i], items = append(all[i], p), items[1:]
		}
	}
	s.addActivity(ctx, queues, all)
	return all
}

func (s *Service) runProgress(ctx context.Context, j *route.Job, subscription uint64) (none wire.QueuePartition, _ error) {
	q, err := s.openQueue(ctx, j, subscription)
	if errors.Is(err, errQueueStart) {
		return wire.QueuePartition{Unavailable: true, Problem: err.Error()}, nil
	} else if err != nil {
		return none, err
	}
	p := q.Status(ctx)
	if p.Unavailable {
		return none, wire.ErrTransientNotAccepted
	}
	return p.QueuePartition, nil
}

func (s *Service) openQueue(ctx context.Context, j *route.Job, subscription uint64) (*Local, error) {
	if ctx.Err() != nil {
		return nil, wire.ErrTransientNotAccepted
	}
	return s.Open(ctx, j.Part, subscription)
}
