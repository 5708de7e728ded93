package admin

import (
	"context"
	"iter"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerQueues() {
	for _, run := range []broker.Handler{
		broker.Handle(s.getQueues), broker.Handle(s.putQueueCommand), broker.Handle(s.resetQueueCommand), broker.Handle(s.deleteQueueCommand),
	} {
		s.cfg.Broker.Register(broker.Command{
			Run: run, ActiveLogin: true, Authorize: broker.ByHandler, Explain: broker.ExplainQueueError, Refusal: refuseQueues,
		})
	}
}

var refuseQueues = broker.RefuseWith(func(r *wire.Queues, why wire.Refusal) { r.Refusal = why })

func (s *Service) putQueueCommand(ctx context.Context, a *broker.Access, q *wire.PutQueue) (wire.Reply, error) {
	t, err := a.QueueTopic(metadata.ActionPoll, q.QueueRef)
	if err == nil {
		err = s.putQueue(ctx, a, t, &metadata.PutQueue{
			QueueTarget: queueTarget(a, q.Name, t), Create: q.Create, Update: q.Update, Native: true, Configs: q.Configs,
		})
	}
	return new(wire.Queues), err
}

func (s *Service) deleteQueueCommand(ctx context.Context, a *broker.Access, q *wire.DeleteQueue) (wire.Reply, error) {
	t, err := a.QueueTopic(metadata.ActionPoll, q.QueueRef)
	if err == nil {
		err = s.deleteQueue(ctx, a, t, &metadata.DeleteQueue{QueueTarget: queueTarget(a, q.Name, t)})
	}
	return new(wire.Queues), err
}

func (s *Service) resetQueueCommand(ctx context.Context, a *broker.Access, q *wire.ResetQueue) (wire.Reply, error) {
	t, err := a.QueueTopic(metadata.ActionPoll, q.QueueRef)
	if err == nil {
		err = s.resetQueueWithinLog(ctx, a, q.Name, t, q.QueuePosition)
	}
	return new(wire.Queues), err
}

// resetQueueWithinLog is ResetQueue, except that it resets no partition if an offset is past the end of one, which would skip its whole
// backlog. Kafka's API allows such an offset.
func (s *Service) resetQueueWithinLog(ctx context.Context, a *broker.Access, name string, t *metadata.Topic, at wire.QueuePosition) error {
	if at.To != wire.QueueToOffset {
		return s.ResetQueue(ctx, a, name, t, at)
	}
	sub, err := a.AuthorizedSubscription(metadata.ResetQueue, name, t)
	if err != nil {
		return err
	}
	for _, p := range s.cfg.Queues.Progress(ctx, sub)[0] {
		switch {
		case at.Partition.Given && at.Partition.ID != p.ID:
		case p.Unavailable:
			return command.Refusef(wire.ErrTransientNotAccepted, "partition %d is unavailable: nothing was reset", p.ID)
		case at.Value > p.End:
			return command.Refusef(wire.ErrInvalidQueue, "offset %d is past the end offset %d of partition %d", at.Value, p.End, p.ID)
		}
	}
	return s.ResetQueue(ctx, a, name, t, at)
}

func (s *Service) getQueues(ctx context.Context, a *broker.Access, q *wire.GetQueues) (wire.Reply, error) {
	selected, err := selectQueues(a, q)
	if err != nil {
		return nil, err
	}
	queues := make([]wire.QueueStatus, len(selected))
	for i, partitions := range s.cfg.Queues.Progress(ctx, selected...) {
		t, queue := selected[i].Topic, a.Catalog.Queue(selected[i].Queue)
		queues[i] = wire.QueueStatus{
			Name: queue.Name, StreamID: t.Stream, TopicID: t.ID, Stream: a.Catalog.StreamByID(t.Stream).Name, Topic: t.Name,
			Configs: queue.EffectiveConfigs(), Partitions: partitions, HolderID: uint32(selected[i].ID),
		}
		if owner := a.Catalog.UserOf(queue.Owner); owner != nil {
			queues[i].Owner = owner.Name
		}
	}
	return &wire.Queues{Queues: queues}, nil
}

// selectQueues returns subscriptions of a.Catalog.
func selectQueues(a *broker.Access, q *wire.GetQueues) ([]queue.Subscribed, error) {
	if q.AllTopics {
		return visibleQueues(a, a.Topics(metadata.ActionReadOffsets), q.Name), nil
	}
	t, err := a.QueueTopic(metadata.ActionReadOffsets, q.QueueRef)
	switch {
	case err != nil:
		return nil, err
	case q.Name == "":
		return visibleQueues(a, slices.Values([]*metadata.Topic{t}), ""), nil
	}
	s, err := a.AuthorizedSubscription(acl.Describe, q.Name, t)
	return []queue.Subscribed{s}, err
}

// visibleQueues lists the queues on topics that the user may describe: all, or those with a name.
func visibleQueues(a *broker.Access, topics iter.Seq[*metadata.Topic], name string) (visible []queue.Subscribed) {
	for t := range topics {
		for _, s := range t.Subscriptions() {
			if (name == "" || name == s.Queue) && a.Catalog.CheckQueue(a.Subject(), acl.Describe, s.Queue, t).Decision.Allowed() {
				visible = append(visible, queue.Subscribed{Topic: t, Subscription: s})
			}
		}
	}
	return visible
}
