package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Clients of every protocol manage queues through these methods. The caller has authorized the topic that it passes, so a denial
// concerns the queue. A refusal with a reason is a [*wire.Refusal].

// AuthorizeQueue checks an operation on a queue; see [metadata.Catalog.CheckQueue].
func (a *Access) AuthorizeQueue(op acl.Operation, name string, t *metadata.Topic) error {
	return a.enforce(a.confirm(func() metadata.Check { return a.Catalog.CheckQueue(a.Subject(), op, name, t) }))
}

// findSubscription finds a queue on a topic, which may be from an older catalog. It catches up before it reports that there is none.
func (a *Access) findSubscription(name string, t *metadata.Topic) (none route.Subscribed, _ error) {
	_, now := a.Catalog.Topic(wire.ID(t.Stream), wire.ID(t.ID))
	if now == nil || now.Created != t.Created {
		return none, errNoTopic
	}
	switch s, ok := now.Subscription(name); {
	case ok:
		return route.Subscribed{Topic: now, Subscription: s}, nil
	case !a.synced:
		a.SyncCatalog()
		return a.findSubscription(name, t)
	case !a.current:
		return none, wire.ErrTransientNotAccepted
	}
	return none, cmp.Or(metadata.ValidateQueueName(name), metadata.QueueNotFound(name, now))
}

// authorizedSubscription is AuthorizeQueue and findSubscription on the same catalog.
func (a *Access) authorizedSubscription(op acl.Operation, name string, t *metadata.Topic) (route.Subscribed, error) {
	before := a.Catalog
	if err := a.AuthorizeQueue(op, name, t); err != nil {
		return route.Subscribed{}, err
	}
	s, err := a.findSubscription(name, t)
	if a.Catalog != before { // it has caught up, which happens once
		return a.authorizedSubscription(op, name, t)
	}
	return s, err
}

// SubscribeQueue authorizes the user to consume a queue on a topic. If needed, it subscribes the queue, and creates it with Kafka's
// defaults.
func (a *Access) SubscribeQueue(ctx context.Context, name string, t *metadata.Topic) (metadata.Subscription, error) {
	s, err := a.authorizedSubscription(acl.Read, name, t)
	if errors.Is(err, wire.ErrQueueNotFound) {
		if err = a.putQueue(ctx, t, &metadata.PutQueue{QueueTarget: a.queueTarget(name, t), Create: true, Update: true}); err != nil {
			return s.Subscription, err
		}
		if s, err = a.findSubscription(name, t); errors.Is(err, wire.ErrQueueNotFound) {
			err = wire.ErrTransientNotAccepted // this node has not applied it yet
		}
	}
	return s.Subscription, err
}

// ConfigureQueue sets configs of a queue, which it creates with Kafka's defaults if needed. An empty value restores the default.
func (a *Access) ConfigureQueue(ctx context.Context, name string, configs map[string]string, validateOnly bool) error {
	put := &metadata.PutQueue{QueueTarget: a.queueTarget(name, nil), Configs: configs}
	if validateOnly {
		_, err := a.previewQueueChange(put)
		return err
	}
	return a.putQueue(ctx, nil, put)
}

// putQueue commits a change for a topic, which may be nil.
func (a *Access) putQueue(ctx context.Context, t *metadata.Topic, put *metadata.PutQueue) error {
	if changes, err := a.previewQueueChange(put); err != nil || !changes {
		return err
	}
	if err := a.checkQueueNameFree(ctx, put.Name); err != nil {
		return err
	}
	before := a.Catalog.Index()
	if err := a.commitQueueChange(ctx, put, queueEvent{"PutQueue", put.Name, t, []any{"configs", put.Configs}}); err != nil || t == nil {
		return err
	}
	// The start is a time of the metadata leader's clock. Once the primaries have turned it into offsets, which this query makes them do,
	// no difference between the clocks can hide a later message.
	if s, err := a.findSubscription(put.Name, t); err == nil && s.ID > before && s.StartTime(s.Topic, metadata.Partition{}) != 0 {
		a.c.b.cfg.Router.QueueProgress(ctx, s)
	}
	return nil
}

// checkQueueNameFree refuses a new queue that has the name of a Kafka consumer group: Kafka's clients could not address it.
func (a *Access) checkQueueNameFree(ctx context.Context, name string) error {
	if a.Catalog.Queue(name) != nil {
		return nil
	}
	switch _, err := a.c.b.KafkaGroup(ctx, metadata.Subject{User: metadata.RootUser}, name); {
	case err == nil:
		return &wire.Refusal{Code: wire.ErrQueueConflict, Reason: fmt.Sprintf("%q is the name of a Kafka consumer group", name)}
	case errors.Is(err, wire.ErrConsumerGroupNameNotFound):
		return nil
	}
	return wire.ErrTransientNotAccepted
}

// DeleteQueue deletes a queue's progress in a topic, and keeps the queue. If t is nil, it deletes the whole queue.
func (a *Access) DeleteQueue(ctx context.Context, name string, t *metadata.Topic) error {
	return a.deleteQueue(ctx, t, &metadata.DeleteQueue{QueueTarget: a.queueTarget(name, t), KeepEmpty: t != nil})
}

func (a *Access) deleteQueue(ctx context.Context, t *metadata.Topic, change *metadata.DeleteQueue) error {
	if _, err := a.previewQueueChange(change); err != nil {
		return err
	}
	return a.commitQueueChange(ctx, change, queueEvent{"DeleteQueue", change.Name, t, nil})
}

// QueueProgress describes a queue in each partition of a topic.
func (a *Access) QueueProgress(ctx context.Context, name string, t *metadata.Topic) ([]wire.QueuePartition, error) {
	s, err := a.authorizedSubscription(acl.Describe, name, t)
	if err != nil {
		return nil, err
	}
	return a.c.b.cfg.Router.QueueProgress(ctx, s)[0], nil
}

// ResetQueue restarts a queue at a position of a topic.
func (a *Access) ResetQueue(ctx context.Context, name string, t *metadata.Topic, at wire.QueuePosition) error {
	if !a.SyncCatalog() { // the primaries do not authorize it again
		return wire.ErrTransientNotAccepted
	}
	s, err := a.authorizedSubscription(metadata.ResetQueue, name, t)
	if err = cmp.Or(err, validateQueuePosition(at), a.Catalog.CheckPins(metadata.PinsOf(ctx))); err != nil {
		return err
	}
	if err := a.Catalog.CheckQueueReset(name, s.Topic); err != nil {
		return err
	}
	details := []any{"to", string(at.To), "value", at.Value}
	if at.Partition.Given {
		details = append(details, "partition", at.Partition.ID)
	}
	err = a.c.b.cfg.Router.ResetQueue(ctx, s, at)
	a.recordQueueEvent(queueEvent{"ResetQueue", name, t, details}, 0, err)
	return err
}

func validateQueuePosition(at wire.QueuePosition) error {
	switch at.To {
	case wire.QueueToOffset, wire.QueueToTime:
		return nil
	case wire.QueueToEarliest, wire.QueueToLatest:
		if at.Value == 0 {
			return nil
		}
		return &wire.Refusal{Code: wire.ErrInvalidQueue, Reason: fmt.Sprintf("position %s takes no value", at.To)}
	}
	reason := fmt.Sprintf("unknown position %.40q: expected earliest, latest, offset or time", at.To)
	return &wire.Refusal{Code: wire.ErrInvalidQueue, Reason: reason}
}

func (a *Access) queueTarget(name string, t *metadata.Topic) metadata.QueueTarget {
	return metadata.NewQueueTarget(a.Actor(), name, t)
}

// previewQueueChange authorizes and validates a change against the current catalog, and reports whether it needs a log entry.
func (a *Access) previewQueueChange(change metadata.QueueChange) (bool, error) {
	if !a.SyncCatalog() {
		return false, wire.ErrTransientNotAccepted
	}
	changes, denial, err := a.Catalog.PreviewQueueChange(change, a.c.peer.Address.Addr())
	if denial != nil {
		a.c.observeDecision(a.user, *denial)
	}
	return changes, err
}

func (a *Access) commitQueueChange(ctx context.Context, change metadata.QueueChange, event queueEvent) error {
	res, err := a.Commit(ctx, change.Operation(), change.Append(nil))
	if a.recordQueueEvent(event, res.Index, err); err == nil {
		a.c.raise(res.Index)
	}
	return err
}

// queueEvent describes a change for the node's log and the audit log.
type queueEvent struct {
	command, queue string
	topic          *metadata.Topic // may be nil
	details        []any
}

func (a *Access) recordQueueEvent(e queueEvent, index uint64, outcome error) {
	if e.topic != nil {
		e.details = append(e.details, "topic", e.topic.Kafka.Name)
	}
	if a.c.audit.change(outcome, index, a.user, e.command, metadata.GroupResource(e.queue), e.details...); outcome == nil {
		who := []any{"user", a.c.b.userName(a.user), "address", a.c.peer.Address.String(), "command", e.command, "queue", e.queue}
		a.c.b.cfg.Logger.Info("queue changed", append(who, e.details...)...)
	}
}
