package broker

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// queueCommand answers 9052 to 9055.
func queueCommand(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) {
	a, err := c.adminAccess()
	if err != nil {
		return nil, err
	}
	reply := new(wire.Queues)
	var t *metadata.Topic
	switch q := q.(type) {
	case *wire.GetQueues:
		reply.Queues, err = a.getQueues(c.ctx, q)
	case *wire.PutQueue:
		if t, err = a.queueTopic(metadata.ActionPoll, q.QueueRef); err == nil {
			err = a.putQueue(c.pinnedContext(bound), t, &metadata.PutQueue{
				QueueTarget: a.queueTarget(q.Name, t), Create: q.Create, Update: q.Update, Native: true, Configs: q.Configs,
			})
		}
	case *wire.ResetQueue:
		if t, err = a.queueTopic(metadata.ActionPoll, q.QueueRef); err == nil {
			err = a.resetQueueWithinLog(c.pinnedContext(bound), q.Name, t, q.QueuePosition)
		}
	case *wire.DeleteQueue:
		if t, err = a.queueTopic(metadata.ActionPoll, q.QueueRef); err == nil {
			err = a.deleteQueue(c.pinnedContext(bound), t, &metadata.DeleteQueue{QueueTarget: a.queueTarget(q.Name, t)})
		}
	}
	return queueReply(reply, &reply.Refusal, err)
}

// resetQueueWithinLog is ResetQueue, except that it resets no partition if an offset is past the end of one, which would skip its whole
// backlog. Kafka's API allows such an offset.
func (a *Access) resetQueueWithinLog(ctx context.Context, name string, t *metadata.Topic, at wire.QueuePosition) error {
	if at.To != wire.QueueToOffset {
		return a.ResetQueue(ctx, name, t, at)
	}
	s, err := a.authorizedSubscription(metadata.ResetQueue, name, t)
	if err != nil {
		return err
	}
	for _, p := range a.c.b.cfg.Router.QueueProgress(ctx, s)[0] {
		switch {
		case at.Partition.Given && at.Partition.ID != p.ID:
		case p.Unavailable:
			return &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: fmt.Sprintf("partition %d is unavailable: nothing was reset", p.ID)}
		case at.Value > p.End:
			reason := fmt.Sprintf("offset %d is past the end offset %d of partition %d", at.Value, p.End, p.ID)
			return &wire.Refusal{Code: wire.ErrInvalidQueue, Reason: reason}
		}
	}
	return a.ResetQueue(ctx, name, t, at)
}

func queueReply(reply wire.Reply, refusal *wire.Refusal, err error) (wire.Reply, error) {
	if err := moveToRefusal(refusal, err); err != nil {
		return nil, err
	}
	return reply, nil
}

// moveToRefusal takes an error that has a reason, or a code that only the queue commands know. It returns any other.
func moveToRefusal(refusal *wire.Refusal, err error) error {
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		*refusal = *refused
	} else if code := wire.StatusOf(err); code >= wire.ErrQueueNotFound && code <= wire.ErrStaleReceipt {
		*refusal = wire.Refusal{Code: code, Reason: err.Error()}
	} else {
		return err
	}
	return nil
}

// queueTopic resolves and authorizes the topic of a command. Workers stop after a failure, so it catches up first.
func (a *Access) queueTopic(action metadata.Action, ref wire.QueueRef) (*metadata.Topic, error) {
	if _, t := a.Catalog.Topic(ref.Stream, ref.Topic); (t == nil || !a.May(action, metadata.TopicResource(t))) && !a.SyncCatalog() {
		return nil, wire.ErrTransientNotAccepted
	}
	return caller{a.c, a.Catalog, a.user}.topic(action, ref.Stream, ref.Topic)
}

func (a *Access) getQueues(ctx context.Context, q *wire.GetQueues) ([]wire.QueueStatus, error) {
	selected, err := a.selectQueues(q)
	if err != nil {
		return nil, err
	}
	queues := make([]wire.QueueStatus, len(selected))
	for i, partitions := range a.c.b.cfg.Router.QueueProgress(ctx, selected...) {
		t, queue := selected[i].Topic, a.Catalog.Queue(selected[i].Queue)
		queues[i] = wire.QueueStatus{
			Name: queue.Name, StreamID: t.Stream, TopicID: t.ID, Stream: a.Catalog.StreamByID(t.Stream).Name, Topic: t.Name,
			Configs: queue.EffectiveConfigs(), Partitions: partitions, HolderID: uint32(selected[i].ID),
		}
		if owner := a.Catalog.UserOf(queue.Owner); owner != nil {
			queues[i].Owner = owner.Name
		}
	}
	return queues, nil
}

// selectQueues returns subscriptions of a.Catalog.
func (a *Access) selectQueues(q *wire.GetQueues) ([]route.Subscribed, error) {
	if q.AllTopics {
		return a.visibleQueues(a.Topics(metadata.ActionReadOffsets), q.Name), nil
	}
	t, err := a.queueTopic(metadata.ActionReadOffsets, q.QueueRef)
	switch {
	case err != nil:
		return nil, err
	case q.Name == "":
		return a.visibleQueues(slices.Values([]*metadata.Topic{t}), ""), nil
	}
	s, err := a.authorizedSubscription(acl.Describe, q.Name, t)
	return []route.Subscribed{s}, err
}

// visibleQueues lists the queues on topics that the user may describe: all, or those with a name.
func (a *Access) visibleQueues(topics iter.Seq[*metadata.Topic], name string) (visible []route.Subscribed) {
	for t := range topics {
		for _, s := range t.Subscriptions() {
			if (name == "" || name == s.Queue) && a.Catalog.CheckQueue(a.Subject(), acl.Describe, s.Queue, t).Decision.Allowed() {
				visible = append(visible, route.Subscribed{Topic: t, Subscription: s})
			}
		}
	}
	return visible
}
