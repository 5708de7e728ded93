package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// flushPartition answers 102. Acknowledged messages are already in the file, so a flush without fsync does the same as one with it.
func (c *Conn) flushPartition(bound *binding, m *wire.FlushUnsavedBuffer) (wire.Reply, error) {
	_, part, err := c.caller(bound.user).resolvePartition(metadata.ActionSend, m.Stream, m.Topic, m.PartitionID)
	if err != nil {
		return nil, err
	}
	if !part.AwaitStart(c.ctx, partitionWait) {
		return nil, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	return nil, c.b.cfg.Router.Flush(ctx, part)
}
