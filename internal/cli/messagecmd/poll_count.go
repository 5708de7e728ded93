package messagecmd

import (
	"context"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// maxPolledBytes is the size from which pollCount makes no further request.
const maxPolledBytes = 32 << 20

// pollCount is Poll, repeated until it has the requested count or the newest message. A reply from tiered storage ends with its object.
func pollCount(ctx context.Context, conn *client.Client, r client.PollRequest) (*client.Polled, error) {
	all := new(client.Polled)
	for {
		polled, err := conn.Poll(ctx, r)
		if err != nil && all.Count > 0 && r.AutoCommit {
			return all, nil // they have been committed, so they must be shown
		} else if err != nil {
			return nil, err
		}
		var last uint64
		for b := range polled.Batches() {
			last = b.LastOffset()
		}
		count := polled.Count
		all.PartitionID, all.CurrentOffset, all.Count = polled.PartitionID, polled.CurrentOffset, all.Count+count
		all.Records = append(all.Records, polled.Records...)
		if polled.Release(); count == 0 || count >= r.Count || last >= all.CurrentOffset || len(all.Records) >= maxPolledBytes {
			return all, nil
		}
		r.Strategy, r.Count = wire.FromOffset(last+1), r.Count-count
	}
}
