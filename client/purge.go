package client

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// restartAfterPurge replaces the position of a purged partition with one at offset 0. It requires k.mu to be held.
//
// The new position ignores the committed offset. A commit for a message from before the purge may have arrived after it, and would
// make the consumer skip as many new messages. The exception is a partition that another member may have read meanwhile.
func (k *Consumer) restartAfterPurge(old *position, born incarnation) {
	current := k.positions[old.partition] == old
	k.leave(old)
	if !current || old.unsure {
		return
	}
	p := k.position(old.partition)
	p.born, p.anew = born, true
	if p.run != nil {
		p.run.known = true // a purge deletes the offsets
	}
	p.known = k.cfg.start.Kind != wire.StrategyTimestamp // a start time may still be in the future
}

// detectPurge is for servers that report no epoch. It is called for a cursor that was found beyond the end of its partition, and reports
// whether the partition's offsets have started again, in which case the consumer does so too.
//
// A replica that lags ends before the cursor as well. The proof of a purge is a first message that has an offset below the cursor, and is
// newer than the last message that was fetched.
func (f *fetcher) detectPurge(ctx context.Context, c *cursor, info *topicInfo) (bool, error) {
	k := f.k
	req := wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(0)), Stream: k.stream, Topic: k.topic, Partition: wire.SomePartition(c.pos.partition),
		Strategy: wire.FromFirst(), Count: 1,
	}
	var first Polled
	if _, err := k.c.poll(ctx, &req, pollMode{}, &first); err != nil {
		return false, err
	}
	for m := range first.Messages() {
		if m.Offset < c.next && m.Timestamp > c.appended {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.restartAfterPurge(c.pos, info.incarnation(c.pos.partition))
			return true, nil
		}
	}
	return false, nil
}
