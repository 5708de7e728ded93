package broker

import (
	"context"
	"math"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// RequireBackup authorizes all backup commands, which need the management of users and of all streams. The commands reveal password
// hashes and every name, and write ids and timestamps that the caller chooses.
func (a *Access) RequireBackup() error {
	if err := a.RequireCluster(metadata.ActionManageUsers); err != nil {
		return err
	}
	return a.Require(metadata.ActionCreateStream, metadata.AllStreams())
}

// MayBackUp is RequireBackup for the contents of a reply.
func (a *Access) MayBackUp() bool {
	return a.May(metadata.ActionManageUsers, metadata.ClusterResource()) && a.May(metadata.ActionCreateStream, metadata.AllStreams())
}

// everyone stands for who reads without being a consumer.
var everyone = wire.Consumer{Kind: wire.ConsumerSingle}

// Export answers 9009 into out: whole batches.
func (c *Conn) Export(q *wire.ExportMessages, out *Polled) error {
	bound, err := c.session()
	if err != nil {
		return err
	}
	who, err := c.admit(bound)
	if err != nil {
		return err
	}
	a := c.newAccess(who)
	if err := a.RequireBackup(); err != nil {
		return err
	}
	t, err := a.caller().resolveConsumer(bound.client, metadata.ActionPoll, noGroupCheck, everyone,
		wire.ID(q.StreamID), wire.ID(q.TopicID), q.PartitionID)
	if err != nil {
		return err
	}
	if err := c.AwaitQuota(c.ctx, c.Quotas(bound.user), quota.ConsumerByteRate, 0); err != nil {
		return err
	}
	q.MaxBytes = uint32(c.Quotas(bound.user).ReplyLimit(int(min(q.MaxBytes, math.MaxInt32))))
	limit := int(min(max(1, int64(q.MaxBytes)), int64(c.maxPoll())))
	return store.AwaitBackupLoads(c.ctx, func() error { return c.b.cfg.Router.Export(c.ctx, t, q, limit, c.budget, out) })
}

// restoreMessages answers 9012 on the partition's primary.
func restoreMessages(ctx context.Context, a *Access, m *wire.RestoreMessages) (wire.Reply, error) {
	c, bound := a.c, a.bound
	write := metadata.Action{Rule: metadata.RuleManageTopic, Operation: acl.Write}
	if err := a.Catalog.CheckPins(bound.pins); err != nil { // in the catalog that resolves the ids
		return nil, err
	}
	_, part, err := a.caller().resolvePartition(write, wire.ID(m.StreamID), wire.ID(m.TopicID), m.PartitionID)
	if err != nil {
		return nil, err
	}
	if err := c.awaitHolding(bound.user, c.Quotas(bound.user), quota.ProducerByteRate, len(m.Records), len(m.Records)); err != nil {
		return nil, err
	}
	if err := c.b.verifyRestored(ctx, m.Records); err != nil {
		return nil, wire.StatusOf(err)
	}
	own := *m // without the offsets that belong to coordinators and queues
	own.Offsets = slices.DeleteFunc(slices.Clone(m.Offsets), func(o wire.RestoredOffset) bool {
		return o.Kind == wire.ConsumerKafkaGroup || o.Kind == wire.ConsumerQueue
	})
	reply, err := c.b.cfg.Router.Restore(ctx, part, bound.origin(), &own, c.forwards(), c.budget)
	for _, o := range m.Offsets {
		if err == nil && o.Kind == wire.ConsumerKafkaGroup {
			err = c.b.restoreKafkaOffset(ctx, part.Key, o)
		} else if err == nil && o.Kind == wire.ConsumerQueue {
			err = restoreQueueOffset(ctx, a, part.Key, o)
		}
	}
	return reply, err
}

func (b *Broker) restoreKafkaOffset(ctx context.Context, part store.Key, o wire.RestoredOffset) error {
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	if _, err := b.FindCoordinator(ctx, o.Name); err != nil {
		return wire.ErrTransientNotAccepted
	}
	m := &wire.RestoreMessages{StreamID: part.Stream, TopicID: part.Topic, PartitionID: part.ID, Offsets: []wire.RestoredOffset{o}}
	return b.cfg.Router.RestoreOffset(ctx, m)
}

// restoreQueueOffset restarts a restored queue at its offset in a partition.
func restoreQueueOffset(ctx context.Context, a *Access, part store.Key, o wire.RestoredOffset) error {
	if err := a.CheckLogin(); err != nil {
		return err
	}
	t, _, exists := part.Find(a.Catalog)
	if !exists {
		return wire.ErrPartitionNotFound
	}
	s, err := a.AuthorizedSubscription(metadata.ResetQueue, o.Name, t)
	if err != nil {
		return err
	}
	at := wire.QueuePosition{To: wire.QueueToOffset, Value: o.Offset, Partition: wire.SomePartition(part.ID)}
	return a.c.b.cfg.Queues.Reset(ctx, s, at)
}
