package store

import (
	"context"
	"strings"
	"sync"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// OffsetRequest is a request that stores or deletes a consumer's offset.
type OffsetRequest interface {
	wire.Request
	Target() wire.GetConsumerOffset
}

// PrepareWrite checks that the consumer may write its offset, and waits for the local replica, if any, to start.
func (c *Consumer) PrepareWrite(ctx context.Context) error {
	if err := c.CheckOwner(); err != nil {
		return err
	}
	if c.Part != nil && !c.Part.AwaitStart(ctx, StartWait) { // without a replica, the primary checks the rest
		return wire.ErrTransientNotAccepted
	}
	return nil
}

// WriteOffset executes q after PrepareWrite. request is the number for deduplication, 0 = none. Without an error, to gets the outcome.
func (c *Consumer) WriteOffset(ctx context.Context, from Origin, request uint64, q OffsetRequest, how Submit, to Answer) error {
	u := offsetUpdate{op: partition.DeleteOffset, request: request}
	switch q := q.(type) {
	case *wire.StoreConsumerOffset:
		u.op, u.offset, u.generation = partition.StoreOffset, q.Offset, q.Generation
	case *wire.DeleteConsumerOffset:
		if c.Kind == wire.ConsumerExternalGroup && q.Rewind {
			return wire.ErrInvalidCommand // it has no retention hold to keep
		}
		// A rewind moves the consumer before the oldest message.
		if first := c.Part.machine.Stats().FirstOffset; q.Rewind && first > 0 {
			u.op, u.offset = partition.StoreOffset, first-1
		} else if q.Rewind {
			u.op = partition.RewindOffset
		}
	}
	return c.submitOffset(ctx, from, u, how, to)
}

type offsetUpdate struct {
	op         partition.WriteOp
	offset     uint64
	request    uint64
	generation uint64 // of the consumer group when the message was polled; 0 = unknown
	// expected, if set, refuses the update unless the offset still is that.
	expected *partition.Committed
}

// offsetOp is an offset write in flight: an explicit request, or the auto-commit of a poll.
type offsetOp struct {
	partition.OffsetWrite

	part       *Partition
	autoCommit bool
	to         Answer
}

var offsetOps sync.Pool

func (c *Consumer) submitOffset(ctx context.Context, from Origin, u offsetUpdate, how Submit, to Answer) error {
	if c.Kind == wire.ConsumerExternalGroup {
		if !c.Part.awaitOwners(ctx) { // a new primary must have applied the offsets that decide the key
			return wire.ErrTransientNotAccepted
		}
		c.key, c.name = c.Part.externalKey(c.topic, c.key, c.name)
	}
	if c.collides() {
		return wire.ErrConsumerNameCollision
	}
	autoCommit := u.op == partition.RaiseOffset
	var turn *partition.Turn
	if c.Kind == wire.ConsumerGroup {
		if !c.Part.awaitOwners(ctx) {
			return wire.ErrTransientNotAccepted
		}
		if turn = c.beginTurn(from, false); turn == nil {
			return wire.ErrConsumerGroupPartitionNotOwned
		}
		// The partition may have moved away and back since the poll. This is checked within the turn, when no other member can commit.
		if u.generation != 0 && c.currentGroup().Rebalanced(u.generation) {
			u.op = partition.RaiseOffset
		}
	}
	if !c.Part.machine.BeginOffsetWrite(c.Kind, c.key, u.expected) {
		turn.End(0)
		return wire.ErrTransientNotAccepted
	}
	op, ok := offsetOps.Get().(*offsetOp)
	if !ok {
		op = &offsetOp{}
		op.Done = func(*partition.OffsetWrite) { op.complete(op.part.StatusOf(op.Err)) }
	}
	op.Turn, op.part, op.autoCommit, op.to = turn, c.Part, autoCommit, to
	op.Client, op.User, op.Request = from.Client, from.User, u.request
	op.Op, op.Kind, op.Key, op.Offset = u.op, c.Kind, c.key, u.offset
	if c.name != "" && c.name != c.Part.machine.ConsumerName(c.Kind, c.key) {
		op.Name = strings.Clone(c.name)
	}
	if code := c.Part.submit(ctx, &op.OffsetWrite, how); code != 0 {
		op.complete(code)
	}
	return nil
}

// complete may run on the group's goroutine.
func (op *offsetOp) complete(code wire.ErrorCode) {
	to, o := op.to, Outcome{}
	if code != 0 {
		o.Err = code
	} else if !op.autoCommit { // the reply to a poll names no log entry
		o.Term, o.Index = op.Term, op.Index
	}
	if !op.autoCommit {
		o.Receipt = op.Receipt
	}
	op.part.machine.EndOffsetWrite(op.Kind, op.Key)
	op.Turn.End(0)
	op.Reset()
	op.part, op.to = nil, nil
	offsetOps.Put(op)
	to.Done(o)
}

// ReadOffset returns the committed offset, or nil if there is none. A replica that cannot catch up fails with ErrNotCurrent.
func (c *Consumer) ReadOffset(ctx context.Context) (wire.Reply, error) {
	p := c.Part
	if !p.AwaitStart(ctx, StartWait) || !p.Serves() {
		return nil, wire.ErrTransientNotAccepted
	}
	if !p.catchUp(ctx) {
		return nil, ErrNotCurrent
	}
	if !p.AwaitPurge(ctx, c.topic) {
		return nil, nil // the purge deletes all offsets
	}
	if c.Kind == wire.ConsumerExternalGroup {
		c.key, c.name = p.externalKey(c.topic, c.key, c.name)
	}
	if c.collides() {
		return nil, wire.ErrConsumerNameCollision
	}
	stored, ok := p.machine.Offset(c.Kind, c.key)
	if !ok {
		return nil, nil
	}
	return &wire.OffsetReply{PartitionID: p.ID, CurrentOffset: p.machine.CurrentOffset(), StoredOffset: stored}, nil
}

// orphanScan is the state of the node at a scan that left nothing to do. Only a deletion or an election can change that.
type orphanScan struct{ deletion, elections uint64 }

// DeleteOrphanedOffsets deletes the offsets of deleted consumer groups, which would use up keys and hold back retention.
// It must not be called concurrently.
func (s *Store) DeleteOrphanedOffsets(ctx context.Context) {
	cat := s.Catalog()
	scan := orphanScan{cat.LastGroupDeletion(), s.Elections()}
	if scan.deletion == 0 || scan == s.orphans {
		return
	}
	s.orphans = scan
	for _, part := range s.registered() {
		t, _, exists := part.find(cat)
		if !exists || part.disbanded == scan.deletion || part.Failed() {
			continue
		}
		if !part.Running() {
			s.orphans = orphanScan{} // it may have won its election already
			continue
		}
		if l := part.Leadership(); !l.Ready {
			if l.Elected {
				s.orphans = orphanScan{}
			}
			continue
		}
		part.disbanded = scan.deletion
		for _, id := range part.machine.PreparedConsumers(wire.ConsumerGroup) {
			if t.Group(wire.ID(id)) == nil {
				part.disbanded, s.orphans = 0, orphanScan{} // the transaction may yet store it
			}
		}
		for _, id := range part.machine.Consumers(wire.ConsumerGroup) {
			w := &partition.OffsetWrite{Op: partition.DeleteOffset, Kind: wire.ConsumerGroup, Key: id}
			if t.Group(wire.ID(id)) == nil && part.submit(ctx, w, Submit{}) != 0 {
				part.disbanded, s.orphans = 0, orphanScan{} // retry on the next call
			}
		}
	}
}
