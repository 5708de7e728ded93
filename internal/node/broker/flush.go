package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// flushPartition answers 102. Acknowledged messages are already in the file, so a flush without fsync does the same as one with it.
func flushPartition(ctx context.Context, a *Access, m *wire.FlushUnsavedBuffer) (wire.Reply, error) {
	_, part, err := a.caller().resolvePartition(metadata.ActionSend, m.Stream, m.Topic, m.PartitionID)
	if err != nil {
		return nil, err
	}
	if !part.AwaitStart(ctx, partitionWait) {
		return nil, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	return nil, a.c.b.cfg.Router.Flush(ctx, part)
}
