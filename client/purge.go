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
	p.born, p.skipCommitted = born, true
	if p.run != nil {
		p.run.known = true // a purge deletes the offsets
	}
	p.known = k.cfg.start.Kind != wire.StrategyTimestamp // a start time may still be in the future
	if k.cfg.fromEnd && k.named {
		p.known, p.purged = false, true
	}
}

// lastRead is the newest message that was read from a partition. The zero value is none.
type lastRead struct {
	offset, timestamp uint64
	session           uint64 // the generation of the last session in which it was known to be there
}

// survives reports whether the log is still the one that was read. later is its first message from the offset on, and newer an earlier one
// with a newer timestamp.
func (l lastRead) survives(later, newer *Received) bool {
	if later.Offset == l.offset {
		return later.Timestamp == l.timestamp
	}
	return later.Timestamp < newer.Timestamp // compaction has deleted it; only a clock that has stepped back explains this order
}

// detectRewrite reports whether offsets that the cursor has fetched now hold other messages, in which case the consumer goes back to the
// first of them. That follows a power failure which removes the end of a log, and a purge on a server that reports no epochs.
//
// A replica that lags ends before the cursor as well. The proof is a message that is newer than the last one fetched, but not after it.
// A step back of the server's clock leaves such a message too, so the last one is read again.
func (f *fetcher) detectRewrite(ctx context.Context, c *cursor) (bool, error) {
	newer, found, err := f.peek(ctx, c, wire.FromTimestamp(c.last.timestamp+1))
	if err != nil || !found || newer.Offset > c.last.offset || newer.Timestamp <= c.last.timestamp {
		return false, err
	}
	later, found, err := f.peek(ctx, c, wire.FromOffset(c.last.offset))
	if err != nil || found && c.last.survives(&later, &newer) {
		return false, err
	}
	f.k.goBack(c.pos, newer.Offset)
	return true, nil
}

// peek returns the first message from a position. It neither moves the cursor nor commits.
func (f *fetcher) peek(ctx context.Context, c *cursor, from wire.PollingStrategy) (m Received, found bool, err error) {
	polled, err := f.k.pollOne(ctx, c.pos.partition, from, pollMode{})
	if err != nil {
		return m, false, err
	}
	for m := range polled.Messages() {
		return m, true, nil
	}
	return m, false, nil
}

// goBack replaces a position with one that is at most at an offset, and ignores the committed one. See restartAfterPurge.
func (k *Consumer) goBack(old *position, offset uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	current := k.positions[old.partition] == old
	k.leave(old)
	if !current || old.unsure {
		return
	}
	if old.known {
		offset = min(offset, old.next) // fetched messages may not have been delivered yet
	}
	p := k.position(old.partition)
	p.born, p.next, p.known, p.skipCommitted, p.sought = old.born, offset, true, true, true
}
