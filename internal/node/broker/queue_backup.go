package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// restoreQueue answers 9056.
func restoreQueue(c *Conn, bound *binding, m *wire.RestoreQueue) (wire.Reply, error) {
	reply := new(wire.Queues)
	return queueReply(reply, &reply.Refusal, c.restoreEntry(bound, metadata.OpRestoreQueue, m.Entry))
}

// restoreQueueOffset restarts a restored queue at its offset in a partition.
func restoreQueueOffset(c *Conn, part store.Key, o wire.RestoredOffset) error {
	a, err := c.Access()
	if err != nil {
		return err
	}
	t, _, exists := part.Find(a.Catalog)
	if !exists {
		return wire.ErrPartitionNotFound
	}
	s, err := a.authorizedSubscription(metadata.ResetQueue, o.Name, t)
	if err != nil {
		return err
	}
	at := wire.QueuePosition{To: wire.QueueToOffset, Value: o.Offset, Partition: wire.SomePartition(part.ID)}
	return c.b.cfg.Router.ResetQueue(c.ctx, s, at)
}

// ExportQueue returns the state of a queue in some partitions of a topic.
func (a *Access) ExportQueue(ctx context.Context, name string, t *metadata.Topic, partitions ...uint32) ([]store.QueueExport, error) {
	s, err := a.authorizedSubscription(acl.Describe, name, t)
	if err != nil {
		return nil, err
	}
	return a.c.b.cfg.Router.ExportQueue(ctx, s, partitions...)
}

// backedUpTopic authorizes a backup command, and an action on its topic.
func backedUpTopic(c *Conn, bound *binding, action metadata.Action, stream, topic uint32) (*Access, *metadata.Topic, error) {
	if err := c.caller(bound.user).authorizeBackup(); err != nil {
		return nil, nil, err
	}
	a, err := c.Access()
	if err != nil {
		return nil, nil, err
	}
	t, err := a.queueTopic(action, wire.QueueRef{Stream: wire.ID(stream), Topic: wire.ID(topic)})
	return a, t, err
}

// exportQueueProgress answers 9057.
func exportQueueProgress(c *Conn, bound *binding, q *wire.ExportQueueProgress) (wire.Reply, error) {
	a, t, err := backedUpTopic(c, bound, metadata.ActionPoll, q.StreamID, q.TopicID)
	if err != nil {
		return nil, err
	}
	reply := new(wire.QueueProgressExport)
	exports, err := a.ExportQueue(c.ctx, q.Queue, t, q.PartitionID)
	if err == nil {
		reply.Progress = exports[0].Progress
	}
	return queueReply(reply, &reply.Refusal, err)
}

// restoreQueueProgress answers 9058.
func restoreQueueProgress(c *Conn, bound *binding, q *wire.RestoreQueueProgress) (wire.Reply, error) {
	a, t, err := backedUpTopic(c, bound, metadata.Action{Rule: metadata.RuleManageTopic, Operation: acl.Write}, q.StreamID, q.TopicID)
	if err != nil {
		return nil, err
	}
	reply := new(wire.Queues)
	s, err := a.authorizedSubscription(metadata.ResetQueue, q.Queue, t)
	if err != nil {
		return queueReply(reply, &reply.Refusal, err)
	}
	progress, err := share.ParseProgress(q.Progress)
	if err != nil {
		return &wire.Queues{Refusal: wire.Refusal{Code: wire.ErrInvalidQueue, Reason: err.Error()}}, nil
	}
	_, err = c.b.cfg.Router.ImportQueue(c.ctx, s, store.ImportRestore, map[uint32]store.QueueImport{q.PartitionID: {Progress: progress}})
	return queueReply(reply, &reply.Refusal, err)
}
