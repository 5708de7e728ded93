package lookup

import (
	"context"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// Position is the offset of the first message that a strategy finds in a partition, or where the partition ended when there is none.
func Position(
	ctx context.Context, conn *client.Client, t core.TopicArgs, partition uint32, from wire.PollingStrategy, count uint32,
) (uint64, error) {
	// The end comes first: a message that arrives between the two is then read, not passed.
	end, err := EndOf(ctx, conn, t, partition)
	if err != nil {
		return 0, err
	}
	p, err := conn.Poll(ctx, client.PollRequest{
		Stream: t.Stream.Name(), Topic: t.Topic.Name(), Partition: partition, Strategy: from, Count: count,
	})
	if err != nil {
		return 0, err
	}
	defer p.Release()
	for m := range p.Messages() {
		return m.Offset, nil
	}
	return end, nil
}

// EndOf is the offset of the next message of a partition.
func EndOf(ctx context.Context, conn *client.Client, t core.TopicArgs, partition uint32) (uint64, error) {
	p, err := conn.Poll(ctx, client.PollRequest{
		Stream: t.Stream.Name(), Topic: t.Topic.Name(), Partition: partition, Strategy: wire.FromLast(), Count: 1,
	})
	if err != nil {
		return 0, err
	}
	defer p.Release()
	if p.Count == 0 && p.CurrentOffset == 0 { // 0 is the offset of a first message, and what an empty partition says
		return 0, nil
	}
	return p.CurrentOffset + 1, nil
}
