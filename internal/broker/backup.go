package broker

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/wire"
)

// exportCatalog answers 9008. Who may change every password may have their hashes.
func (c *Conn) exportCatalog(bound *binding, _ *wire.ExportCatalog) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	if !cat.Allows(bound.user, metadata.RuleManageUsers, 0, 0) {
		return nil, wire.ErrUnauthorized
	}
	c.b.cfg.Logger.Info("streams and users read for a backup", "user", c.b.userName(bound.user), "address", c.peer.Address.String())
	return &wire.CatalogExport{Catalog: cat.Backup()}, nil
}

// everyone stands for who reads without being a consumer.
var everyone = wire.Consumer{Kind: wire.ConsumerSingle}

// Export answers 9009 into out: whole batches. Any replica has them.
func (c *Conn) Export(q *wire.ExportMessages, out *Polled) error {
	bound, err := c.session()
	if err != nil {
		return err
	}
	t, err := c.resolve(bound.user, bound.client, metadata.RulePoll, everyone, wire.ID(q.StreamID), wire.ID(q.TopicID), q.PartitionID)
	if err != nil {
		return err
	}
	if !t.part.wait(c.ctx, partitionWait) || !t.purged(c.ctx) {
		return wire.ErrTransientNotAccepted
	}
	if c.follows(t.part) {
		c.b.committed(c.ctx, t.part)
	}
	room := c.reserve(int(min(int64(q.MaxBytes), int64(c.maxPoll()))))
	if room == 0 {
		return c.b.polls.busy()
	}
	// The number of messages does not end the result, so that it ends with a batch.
	query := partition.PollQuery{Strategy: wire.FromOffset(q.Offset), Count: math.MaxUint32}
	for query.MaxBytes < room && err == nil { // again when the first batch needed more room, which is there then
		query.MaxBytes = room
		err = c.readLog(t.part, query, &room, &out.PollResult)
	}
	c.charge(out, room)
	if err != nil {
		out.Release()
		if errors.Is(err, partition.ErrClosed) || errors.Is(err, wire.ErrTransientNotAccepted) {
			return wire.ErrTransientNotAccepted
		}
		return c.unread(t.part, err)
	}
	out.PartitionID = t.part.ID
	return nil
}

// restoreUser answers 9010.
func (c *Conn) restoreUser(bound *binding, m *wire.RestoreUser) (wire.Reply, error) {
	return nil, c.restoreEntry(bound, metadata.RuleManageUsers, metadata.OpRestoreUser, m.Entry)
}

// restoreTopic answers 9011.
func (c *Conn) restoreTopic(bound *binding, m *wire.RestoreTopic) (wire.Reply, error) {
	return nil, c.restoreEntry(bound, metadata.RuleCreateStream, metadata.OpRestoreTopic, m.Entry)
}

// restoreEntry has an entry of a backup committed, and returns when all nodes that are up have it.
func (c *Conn) restoreEntry(bound *binding, rule metadata.Rule, op wire.Operation, entry []byte) error {
	if !c.b.cfg.Metadata.Catalog().Allows(bound.user, rule, 0, 0) {
		return wire.ErrUnauthorized
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	res := c.b.Commit(ctx, &metadata.Command{Operation: op, Body: entry})
	if res.Err != nil {
		return failure(&res)
	}
	c.raise(res.Index)
	if c.b.clustered() {
		c.b.everywhere(res.Index)
	}
	return nil
}

// restoreMessages answers 9012 on the partition's primary.
func (c *Conn) restoreMessages(bound *binding, m *wire.RestoreMessages) (wire.Reply, error) {
	t, err := c.resolve(bound.user, bound.client, metadata.RuleManageTopic, everyone, wire.ID(m.StreamID), wire.ID(m.TopicID), m.PartitionID)
	if err != nil {
		return nil, err
	}
	if !t.part.wait(c.ctx, partitionWait) || !c.leads(t.part) {
		return nil, wire.ErrTransientNotAccepted
	}
	if err := c.appendRestored(bound, t.part, m.Records); err != nil {
		return nil, err
	}
	outcomes := make(chan error, len(m.Offsets))
	for _, o := range m.Offsets {
		if o.Kind != wire.ConsumerSingle && o.Kind != wire.ConsumerGroup {
			return nil, wire.ErrInvalidCommand
		}
		w := &partition.OffsetWrite{
			Op: partition.StoreOffset, Kind: o.Kind, Key: o.ID, Offset: o.Offset, Done: func(w *partition.OffsetWrite) { outcomes <- w.Err },
		}
		if c.b.namesConsumers() {
			w.Name = o.Name
		}
		if err := c.b.submit(c.ctx, t.part.group, w); err != nil {
			return nil, err
		}
	}
	if err := await(outcomes, len(m.Offsets)); err != nil {
		return nil, err
	}
	return &wire.MessagesRestored{Next: t.part.machine.NextOffset()}, nil
}

// appendRestored appends the batches that are not there yet, and returns when they are committed.
func (c *Conn) appendRestored(bound *binding, part *Partition, records []byte) error {
	next := part.machine.NextOffset()
	outcomes, sent := make(chan error, len(records)/wire.BatchHeaderSize), 0
	// A copy, since the log may go on with it when this request has been given up.
	for rest := slices.Clone(records); len(rest) > 0; {
		s := &partition.Send{Restored: true, Client: bound.client, User: bound.user, Done: func(s *partition.Send) { outcomes <- s.Err }}
		var err error
		if s.Batch, rest, err = wire.ParseBatch(rest); err != nil {
			return wire.ErrInvalidCommand
		}
		if err := s.Verify(); err != nil {
			return wire.StatusOf(err)
		}
		if s.Batch.Count() == 0 || s.Batch.LastOffset() < next {
			continue
		}
		if err := c.b.submit(c.ctx, part.group, s); err != nil {
			return err
		}
		sent++
	}
	return await(outcomes, sent)
}

// await gives the first failure of n requests to a group, as a code.
func await(outcomes <-chan error, n int) (failed error) {
	for range n {
		if err := <-outcomes; err != nil && failed == nil {
			failed = partition.StatusOf(err)
		}
	}
	return failed
}
