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

// authorizeBackup authorizes all backup commands, which need the management of users and of all streams. The commands reveal password
// hashes and every name, and write ids and timestamps that the caller chooses.
func (a caller) authorizeBackup() error {
	if err := a.cluster(metadata.ActionManageUsers); err != nil {
		return err
	}
	return a.authorize(metadata.ActionCreateStream, metadata.AllStreams())
}

// mayBackUp is authorizeBackup for the contents of a reply.
func (a caller) mayBackUp() bool {
	return a.may(metadata.ActionManageUsers, metadata.ClusterResource()) && a.may(metadata.ActionCreateStream, metadata.AllStreams())
}

// exportCatalog answers 9008.
func (c *Conn) exportCatalog(bound *binding, _ *wire.ExportCatalog) (wire.Reply, error) {
	if err := c.caller(bound.user).authorizeBackup(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, store.ReadWait)
	defer cancel()
	if !c.b.cfg.Store.SyncMetadata(ctx) { // or the backup would silently lack the newest topics
		return nil, wire.ErrTransientNotAccepted
	}
	a := c.caller(bound.user)
	for t := range a.cat.Topics() { // a backup fails on a denied topic, even an empty one, and never skips it
		if err := a.authorize(metadata.ActionPoll, metadata.TopicResource(t)); err != nil {
			return nil, err
		}
	}
	c.b.cfg.Logger.Info("catalog exported for a backup", "user", c.b.userName(bound.user), "address", c.peer.Address.String())
	c.audit.admin(bound.user, "Backup", metadata.ClusterResource())
	return &wire.CatalogExport{Catalog: a.cat.Backup()}, nil
}

// everyone stands for who reads without being a consumer.
var everyone = wire.Consumer{Kind: wire.ConsumerSingle}

// Export answers 9009 into out: whole batches.
func (c *Conn) Export(q *wire.ExportMessages, out *Polled) error {
	bound, err := c.session()
	if err != nil {
		return err
	}
	if err := c.caller(bound.user).authorizeBackup(); err != nil {
		return err
	}
	t, err := c.caller(bound.user).resolveConsumer(bound.client, metadata.ActionPoll, noGroupCheck, everyone,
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

// restoreUser answers 9010.
func (c *Conn) restoreUser(bound *binding, m *wire.RestoreUser) (wire.Reply, error) {
	return nil, c.restoreEntry(bound, metadata.OpRestoreUser, m.Entry)
}

// restoreTopic answers 9011.
func (c *Conn) restoreTopic(bound *binding, m *wire.RestoreTopic) (wire.Reply, error) {
	a := c.caller(bound.user)
	if action, topic, named := a.cat.RestoreAction(m.Entry); named && a.mayBackUp() {
		if err := a.authorize(action, topic); err != nil {
			return nil, err
		}
	}
	if a.mayBackUp() && metadata.RestoresTieredTopic(m.Entry) {
		if err := c.b.keeper.Prepare(c.ctx); err != nil {
			return nil, err
		}
	}
	return nil, c.restoreEntry(bound, metadata.OpRestoreTopic, m.Entry)
}

// restoreEntry has an entry of a backup committed, and returns when all nodes that are up have it.
func (c *Conn) restoreEntry(bound *binding, op wire.Operation, entry []byte) error {
	if err := c.caller(bound.user).authorizeBackup(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	res := c.b.cfg.Router.Commit(ctx, &metadata.Command{Operation: op, Body: entry})
	c.audit.change(failure(&res), res.Index, bound.user, "Restore", metadata.ClusterResource(), "restored", metadata.RestoredName(op, entry))
	if res.Err != nil {
		return failure(&res)
	}
	c.raise(res.Index)
	c.b.cfg.Router.AwaitAppliedEverywhere(c.b.ctx, res.Index)
	return nil
}

// restoreMessages answers 9012 on the partition's primary.
func (c *Conn) restoreMessages(bound *binding, m *wire.RestoreMessages) (wire.Reply, error) {
	if err := c.caller(bound.user).authorizeBackup(); err != nil {
		return nil, err
	}
	write := metadata.Action{Rule: metadata.RuleManageTopic, Operation: acl.Write}
	_, part, err := c.caller(bound.user).resolvePartition(write, wire.ID(m.StreamID), wire.ID(m.TopicID), m.PartitionID)
	if err != nil {
		return nil, err
	}
	if err := c.awaitHolding(bound.user, c.Quotas(bound.user), quota.ProducerByteRate, len(m.Records), len(m.Records)); err != nil {
		return nil, err
	}
	if err := c.b.verifyRestored(c.ctx, m.Records); err != nil {
		return nil, wire.StatusOf(err)
	}
	own := *m // without the offsets that belong to coordinators and queues
	own.Offsets = slices.DeleteFunc(slices.Clone(m.Offsets), func(o wire.RestoredOffset) bool {
		return o.Kind == wire.ConsumerKafkaGroup || o.Kind == wire.ConsumerQueue
	})
	reply, err := c.b.cfg.Router.Restore(c.ctx, part, bound.origin(), &own, c.forwards(), c.budget)
	for _, o := range m.Offsets {
		if err == nil && o.Kind == wire.ConsumerKafkaGroup {
			err = c.b.restoreKafkaOffset(c.ctx, part.Key, o)
		} else if err == nil && o.Kind == wire.ConsumerQueue {
			err = restoreQueueOffset(c, part.Key, o)
		}
	}
	return reply, err
}

func (b *Broker) restoreKafkaOffset(ctx context.Context, part store.Key, o wire.RestoredOffset) error {
	if !b.cfg.Metadata.Catalog().Supports(metadata.KafkaGroups) {
		return wire.ErrFeatureUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	if _, err := b.FindCoordinator(ctx, o.Name); err != nil {
		return wire.ErrTransientNotAccepted
	}
	c := b.cfg.Router.Coordinator(b.cfg.Metadata.Catalog().Coordinators()[metadata.CoordinatorOf(o.Name)])
	m := &wire.RestoreMessages{StreamID: part.Stream, TopicID: part.Topic, PartitionID: part.ID, Offsets: []wire.RestoredOffset{o}}
	if code := b.cfg.Router.RestoreOffset(ctx, c, m); code != 0 {
		return code
	}
	return nil
}
