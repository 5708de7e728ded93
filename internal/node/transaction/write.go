package transaction

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Write is what one call adds to a transaction in a partition.
type Write struct {
	Number   txn.Number
	Offsets  []partition.PreparedOffset
	Batch    wire.Batch // verified; nil = none
	Sequence int32      // the number of messages that the transaction has written to the partition before
}

type writeRequest struct {
	t         Transactor
	w         Write
	forwarded bool // by another node, whose size limit may be higher
}

var writeCall = route.PrimaryCall[writeRequest, route.None]{
	Code: cluster.CodeTransactionWrite, Forwarded: true, HeldByCaller: true, Request: writeCodec, Reply: route.Empty,
}

func writeCodec(c *route.Coder, q *writeRequest) {
	t, w, offsets := &q.t, &q.w, uint32(len(q.w.Offsets))
	c.Client(&t.User)
	c.Fixed(&t.Producer, &w.Number, &w.Sequence, &offsets)
	c.TextBlock(&t.ID)
	for i := uint32(0); i < offsets && c.Optional(true); i++ {
		if c.Decoding() {
			w.Offsets = append(w.Offsets, partition.PreparedOffset{})
		}
		o := &w.Offsets[i]
		c.Fixed(&o.Kind, &o.Key, &o.Expected, &o.Offset)
		c.TextBlock(&o.Name)
	}
	if !c.Decoding() {
		c.Header.User, c.Header.Batch = t.User.ID, w.Batch // which follows the body without being copied
		return
	}
	var rest []byte
	var err error
	if c.Bytes(&rest); len(rest) > 0 {
		w.Batch, rest, err = wire.ParseStoredBatch(rest)
	}
	c.Require(uint32(len(w.Offsets)) == offsets && err == nil && len(rest) == 0)
	q.forwarded = true
}

// Write has a partition's primary prepare offsets and append a batch, for a transaction that has the partition as a
// participant. It waits for a primary for at most the hold time, and repeats only what no log has admitted. After a failure the caller
// must abort the transaction, and must not modify the batch, which a log or a link may still read. The caller accounts for the batch
// with [route.Router.Hold].
func (s *Service) Write(ctx context.Context, part *route.Partition, t Transactor, w Write) wire.ErrorCode {
	_, err := writeCall.Call(ctx, part, writeRequest{t: t, w: w})
	return wire.StatusOf(err)
}

func (s *Service) serveWrite(ctx context.Context, part *store.Partition, q writeRequest) (none route.None, _ error) {
	if q.forwarded && s.cfg.Router.ExpandsTooFar(q.w.Batch) {
		return none, wire.ErrTooBigMessagePayload
	}
	return none, route.ErrorOf(s.applyWrite(ctx, part, q.t, q.w))
}

// applyWrite runs a write on the local replica. After status 58 it may be repeated on any node.
func (s *Service) applyWrite(ctx context.Context, part *store.Partition, t Transactor, w Write) wire.ErrorCode {
	// The number from Begin is a grant for which the partition has seen nothing. That suffices until it has evicted a producer.
	grant := txn.Grant{Producer: t.Producer, Number: w.Number}
	if !part.GrantValid(grant) {
		grants, err := s.GrantFor(ctx, t.User, t.ID, t.Producer, false, []*store.Partition{part})
		if err != nil {
			return wire.StatusOf(err)
		}
		grant.Seen = grants[0].Seen
	}
	for _, o := range w.Offsets {
		if err := part.PrepareOffset(ctx, grant, o); err != nil {
			return wire.StatusOf(err)
		}
	}
	if w.Batch == nil {
		return 0
	}
	header := [wire.BatchHeaderSize]byte(w.Batch)
	send := &partition.Send{User: t.User.ID, Batch: w.Batch, Grant: grant, Sequence: w.Sequence}
	if err := send.Verify(); err != nil {
		return wire.StatusOf(err)
	}
	code := part.SendAndWait(ctx, send)
	if code == wire.ErrTransientNotAccepted {
		copy(w.Batch, header[:]) // admission may have stamped it
	}
	return code
}
