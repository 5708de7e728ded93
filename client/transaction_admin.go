package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// ErrTransactionNotOpen is wrapped by the error of [Client.AbortTransaction] for a transaction that has committed or never began.
var ErrTransactionNotOpen = errors.New("nothing to abort")

// ErrTransactionalIDInUse is wrapped by the error of [Client.DeleteTransactionalID] for an id with an open transaction or a newer producer.
var ErrTransactionalIDInUse = errors.New("the transactional id is in use")

// Transactions returns a page of the open transactions, or of all transactional ids, that the user may use. If a coordinator cannot be
// reached, it returns the others with an error that wraps [wire.ErrTransientNotAccepted]. Whippet servers only, and not over HTTP.
func (c *Client) Transactions(ctx context.Context, query wire.ListTransactions) (*wire.Transactions, error) {
	page, err := get(ctx, c, &query, new(wire.Transactions))
	if err == nil && page.Incomplete {
		err = &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: "a coordinator is unavailable, so transactions may be missing"}
	}
	return page, err
}

// DescribeTransaction returns a transactional id with the partitions of its open transaction. It fails with [ErrNotFound] for an unknown
// id. Whippet servers only, and not over HTTP.
func (c *Client) DescribeTransaction(ctx context.Context, id string) (*wire.TransactionDetails, error) {
	return get(ctx, c, &wire.DescribeTransaction{ID: id}, new(wire.TransactionDetails))
}

// AbortTransaction aborts the transaction that [Client.Transactions] or [Client.DescribeTransaction] has returned, and fences its
// producer. It never aborts a later transaction of the id, and may be repeated. Whippet servers only, and not over HTTP.
func (c *Client) AbortTransaction(ctx context.Context, t wire.Transaction) error {
	if t.Number == 0 {
		return fmt.Errorf("%w: no transaction has begun", ErrTransactionNotOpen)
	}
	abort, err := get(ctx, c, &wire.AbortTransaction{ID: t.ID, Number: t.Number}, new(wire.TransactionAbort))
	if err != nil {
		return err
	}
	return refusalIn(abort)
}

// DeleteTransactionalID deletes the idle id that [Client.Transactions] or [Client.DescribeTransaction] has returned, so that another user
// can take it. Only its owner and managers may do so. It may be repeated. It is not offered over HTTP.
func (c *Client) DeleteTransactionalID(ctx context.Context, t wire.Transaction) error {
	q := &wire.DeleteTransactionalID{ID: t.ID, Producer: wire.TransactionProducer{ID: t.ProducerID, Epoch: t.ProducerEpoch}}
	deletion, err := get(ctx, c, q, new(wire.TransactionalIDDeletion))
	if err != nil {
		return err
	}
	return refusalIn(deletion)
}

// BlockedPartitions returns the partitions in which an open transaction holds consumers back. An empty topic selects all topics of the
// stream that the user may read, and an empty stream all streams. Whippet servers only, and not over HTTP.
func (c *Client) BlockedPartitions(ctx context.Context, stream, topic string) (*wire.BlockedPartitions, error) {
	var q wire.GetBlockedPartitions
	if stream != "" {
		q.Stream = new(ident(stream))
	}
	if topic != "" {
		q.Topic = new(ident(topic))
	}
	return get(ctx, c, &q, new(wire.BlockedPartitions))
}
