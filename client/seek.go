package client

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// Seek sets the offset of the next message that is delivered from a partition, in the running iteration or the next one. If the loop is
// processing a message of that partition, that message is not committed. To repeat it after a pause, use [Consumer.Retry].
//
// The committed offset follows as messages are processed. In a group it moves backwards only if the group has not rebalanced since the
// message was delivered, as with [Consumer.Commit].
func (k *Consumer) Seek(partition uint32, offset uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := k.current
	if p == nil || p != k.leaving[partition] { // otherwise the partition is being revoked, and its next owner must get the message
		p = k.position(partition)
	}
	if offset != p.next {
		p.attempts = 0
	}
	p.dirty = p.dirty && p.handled < offset && !p.unsure && k.cfg.commit.kind != commitManually
	p.next, p.known, p.sought, p.unsure, p.last = offset, true, true, false, lastRead{}
	p.life++
	p.soughtIn = p.life
	k.beginRun(p)
}

// startAtEnd implements FromEnd. The position keeps the result, so a reconnect or a later iteration skips nothing more.
func (k *Consumer) startAtEnd(ctx context.Context, c *cursor) error {
	p := c.pos
	k.mu.Lock()
	existed := !p.born.differs(k.firstInfo.Load().incarnation(p.partition))
	k.mu.Unlock()
	var newest Polled
	if existed {
		req := wire.PollMessages{
			Consumer: wire.SingleConsumer(wire.ID(0)), Stream: k.stream, Topic: k.topic, Partition: wire.SomePartition(p.partition),
			Strategy: wire.FromLast(), Count: 1,
		}
		if _, err := k.c.poll(ctx, &req, pollMode{sealed: true}, &newest); err != nil {
			return err
		}
		defer newest.Release()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !p.known && newest.Count > 0 {
		p.next = newest.CurrentOffset + 1
	}
	p.known, c.next, c.known = true, p.next, true
	return nil
}
