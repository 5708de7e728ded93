package lookup

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// QueuesIn returns the queues of a topic, of a stream or of the cluster.
func QueuesIn(ctx context.Context, conn *client.Client, stream, topic core.Ident) ([]wire.QueueStatus, error) {
	if topic.Typed != "" {
		return conn.Queues(ctx, stream.Name(), topic.Name())
	}
	all, err := conn.AllQueues(ctx)
	return slices.DeleteFunc(all, func(q wire.QueueStatus) bool {
		return stream.Typed != "" && stream.Identifier != wire.ID(q.StreamID) && stream.Identifier != wire.Name(q.Stream)
	}), err
}
