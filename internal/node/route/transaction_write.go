package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// TransactionWrite is what one call adds to a transaction in a partition.
type TransactionWrite struct {
	Number   txn.Number
	Offsets  []partition.PreparedOffset
	Batch    wire.Batch // verified; nil = none
	Sequence int32      // the number of messages that the transaction has written to the partition before
}

// transactionWriteHeader begins the body of cluster.CodeTransactionWrite. A block with the transactional id follows it, then for each
// offset a preparedOffset and a block with its name, and then the batch.
type transactionWriteHeader struct {
	User     store.Client
	Producer txn.Producer
	Number   txn.Number
	Sequence int32
	Offsets  uint32
}

type preparedOffset struct {
	Kind             wire.ConsumerKind
	Key              uint32
	Expected, Offset uint64
}

// AwaitParticipant waits until a write to a partition could reach its primary. It returns false if ctx ends first.
func (r *Router) AwaitParticipant(ctx context.Context, part *Partition) bool {
	return r.awaitDestination(ctx, part)
}

// WriteTransaction has a partition's primary prepare offsets and append a batch, for a transaction that has the partition as a
// participant. It waits for a primary for at most the hold time, and repeats only what no log has admitted. After a failure the caller
// must abort the transaction, and must not modify the batch, which a log or a link may still read. The caller accounts for the batch
// with [Router.Hold].
func (r *Router) WriteTransaction(ctx context.Context, part *Partition, t Transactor, w TransactionWrite) wire.ErrorCode {
	body := appendFixed(nil, transactionWriteHeader{t.User, t.Producer, w.Number, w.Sequence, uint32(len(w.Offsets))})
	body = appendBlock(body, []byte(t.ID))
	for _, o := range w.Offsets {
		body = appendBlock(appendFixed(body, preparedOffset{o.Kind, o.Key, o.Expected, o.Offset}), []byte(o.Name))
	}
	req := r.clientRequest(part, store.Origin{User: t.User.ID}, cluster.CodeTransactionWrite, 0, body)
	req.Batch = w.Batch
	held, cancel := context.WithTimeout(ctx, r.cfg.Hold)
	defer cancel()
	var status wire.ErrorCode
	reply, code := r.retry(held, call{group: part, need: ReadyLeader, request: req, counted: true, local: func() bool {
		status = wire.ErrTransientNotAccepted
		if local := part.Local(); local != nil {
			status = r.applyTransactionWrite(ctx, local, t, w)
		}
		return status != wire.ErrTransientNotAccepted
	}})
	if code != 0 || reply != nil {
		return code
	}
	return status
}

func (r *Router) serveTransactionWrite(ctx context.Context, req *cluster.Request) *cluster.Reply {
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return rejected
	}
	var h transactionWriteHeader
	d := decoder{rest: req.Body}
	d.fixed(&h)
	t := Transactor{ID: string(d.block()), User: h.User, Producer: h.Producer}
	w := TransactionWrite{Number: h.Number, Sequence: h.Sequence}
	for ; h.Offsets > 0 && d.err == nil; h.Offsets-- {
		var o preparedOffset
		d.fixed(&o)
		w.Offsets = append(w.Offsets,
			partition.PreparedOffset{Kind: o.Kind, Key: o.Key, Name: string(d.block()), Expected: o.Expected, Offset: o.Offset})
	}
	if d.more() {
		w.Batch, d.rest, d.err = wire.ParseStoredBatch(d.rest)
	}
	switch {
	case d.err != nil || d.more():
		return invalidRequest()
	case r.expandsTooFar(w.Batch):
		return rejection(part, wire.ErrTooBigMessagePayload)
	}
	if code := r.applyTransactionWrite(ctx, part, t, w); code != 0 {
		return rejection(part, code)
	}
	return &cluster.Reply{}
}

// applyTransactionWrite runs a write on the local replica. After status 58 it may be repeated on any node.
func (r *Router) applyTransactionWrite(ctx context.Context, part *store.Partition, t Transactor, w TransactionWrite) wire.ErrorCode {
	// The number from BeginTransaction is a grant for which the partition has seen nothing. That suffices until it has evicted a producer.
	grant := txn.Grant{Producer: t.Producer, Number: w.Number}
	if !part.GrantValid(grant) {
		grants, err := r.GrantFor(ctx, t.User, t.ID, t.Producer, false, []*store.Partition{part})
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
	header, done := [wire.BatchHeaderSize]byte(w.Batch), make(chan error, 1)
	s := &partition.Send{User: t.User.ID, Batch: w.Batch, Grant: grant, Sequence: w.Sequence, Done: func(s *partition.Send) { done <- s.Err }}
	if err := s.Verify(); err != nil {
		return wire.StatusOf(err)
	}
	if code := part.Send(ctx, s, store.Submit{}); code != 0 {
		return code
	}
	select {
	case err := <-done:
		code := part.StatusOf(err)
		if code == wire.ErrTransientNotAccepted {
			copy(w.Batch, header[:]) // admission may have stamped it
		}
		return code
	case <-ctx.Done():
		return wire.ErrTransientNotCommitted
	}
}
