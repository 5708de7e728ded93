package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/wire"
)

// A transactional id is a query parameter, because a path segment cannot be "." or "..".

var listTransactions = read(func(c *call) *wire.ListTransactions {
	c.refuseUnknown("state", "prefix", "after", "limit", "consistency")
	state, limit := c.values.Get("state"), c.query("limit", 32, wire.MaxTransactionList)
	if c.values.Has("state") && state != "open" && state != "all" {
		c.badRequest("state must be open or all, got %.100q", state)
	}
	if limit < 1 || limit > wire.MaxTransactionList {
		c.badRequest("limit must be 1 to %d, got %d", wire.MaxTransactionList, limit)
	}
	return &wire.ListTransactions{All: state == "all", Limit: uint32(limit), Prefix: c.values.Get("prefix"), After: c.values.Get("after")}
}, schema.TransactionListOf)

var describeTransaction = read(func(c *call) *wire.DescribeTransaction {
	return &wire.DescribeTransaction{ID: c.required("id")}
}, schema.TransactionDetailsOf)

var (
	listBlocked = read(func(c *call) *wire.GetBlockedPartitions {
		c.refuseUnknown("consistency")
		return &wire.GetBlockedPartitions{}
	}, schema.BlockedPartitionsOf)
	listBlockedOfTopic = read(func(c *call) *wire.GetBlockedPartitions {
		return &wire.GetBlockedPartitions{Stream: new(c.stream()), Topic: new(c.topic())}
	}, schema.BlockedPartitionsOf)
)

func abortTransaction(c *call) error {
	c.refuseUnknown("id", "number")
	q := &wire.AbortTransaction{ID: c.required("id"), Number: c.query("number", 64, 0)}
	abort, err := ask[*wire.TransactionAbort](c, q)
	if err != nil {
		return err
	}
	if !abort.Aborted {
		return &problem{http.StatusConflict, "transaction_not_open", abort.Reason}
	}
	return c.empty(http.StatusNoContent)
}
