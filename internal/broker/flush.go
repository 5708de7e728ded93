package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// flushPartition answers 102. Acknowledged messages are already in the file, so a flush without fsync does the same as one with it.
func (c *Conn) flushPartition(bound *binding, m *wire.FlushUnsavedBuffer) (wire.Reply, error) {
	t, err := c.b.resolveConsumer(bound.user, bound.client, metadata.RuleSend, everyone, m.Stream, m.Topic, m.PartitionID)
	if err != nil {
		return nil, err
	}
	mp, ok := c.b.cfg.Metadata.Catalog().Partition(t.Part.Stream, t.Part.Topic, t.Part.ID)
	if !ok || mp.Group() != t.Part.Group() {
		return nil, errNoPartition
	}
	if !t.Part.AwaitStart(c.ctx, partitionWait) {
		return nil, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	return nil, c.b.cfg.Router.Flush(ctx, t.Part, mp.Members)
}
