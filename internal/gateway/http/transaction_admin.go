package http

import (
	"net/http"
	"strconv"

	"github.com/whippetmq/whippet/internal/node/admin/transactionadmin"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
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
}, apijson.TransactionListOf)

var describeTransaction = read(func(c *call) *wire.DescribeTransaction {
	return &wire.DescribeTransaction{ID: c.required("id")}
}, apijson.TransactionDetailsOf)

var (
	listBlocked = read(func(c *call) *wire.GetBlockedPartitions {
		c.refuseUnknown("consistency")
		return &wire.GetBlockedPartitions{}
	}, apijson.BlockedPartitionsOf)
	listBlockedOfTopic = read(func(c *call) *wire.GetBlockedPartitions {
		return &wire.GetBlockedPartitions{Stream: new(c.stream()), Topic: new(c.topic())}
	}, apijson.BlockedPartitionsOf)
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

// transactions adds the metrics of the coordinators and partitions that this node leads.
func (s series) transactions(from *transactionadmin.Service) {
	m := from.TransactionMetrics()
	for outcome, n := range map[string]uint64{"committed": m.Committed, "aborted": m.Aborted, "timed_out": m.TimedOut} {
		s.count("whippet_transactions_total", "Transactions decided by this node, by outcome.", n, "outcome", outcome)
	}
	s.gauge("whippet_offline_coordinators", "Coordinators with a replica on this node that have no leader.", float64(m.OfflineCoordinators))
	s.gauge("whippet_transactional_ids", "Transactional ids that this node coordinates.", float64(m.IDs))
	s.gauge("whippet_open_transactions", "Open transactions that this node coordinates.", float64(m.Open))
	s.gauge("whippet_oldest_transaction_seconds", "Age of the oldest open transaction that this node coordinates.", m.OldestAge.Seconds())
	s.gauge("whippet_pending_transaction_markers", "Participants of decided transactions that have not completed.", float64(m.PendingMarkers))
	s.count("whippet_transaction_lost_aborts_total",
		"Transactions aborted in a participant because the log entries with their outcome were lost.", m.LostAborts)
	s.gauge("whippet_blocked_offsets",
		"Offsets after the last stable offset, summed over the partitions that this node leads.", float64(m.BlockedOffsets))
	for _, p := range m.BlockedTopics {
		s.gauge("whippet_topic_blocked_seconds", "Age of the oldest transaction that blocks a topic, in the partitions that this node leads.",
			p.Age.Seconds(), "stream", p.Stream, "topic", p.Topic)
	}
	s.gauge("whippet_partition_blocked_omitted", "Blocked partitions that have no series of their own.", float64(m.OmittedBlocked))
	for _, p := range m.Blocked {
		of := []string{"stream", p.Stream, "topic", p.Topic, "partition", strconv.Itoa(int(p.Partition))}
		s.gauge("whippet_partition_blocked_offsets", "Offsets after the last stable offset, for the partitions that have been blocked longest.",
			float64(p.Offsets), of...)
		s.gauge("whippet_partition_blocked_seconds",
			"Age of the transaction at the last stable offset, for the partitions that have been blocked longest.", p.Age.Seconds(), of...)
	}
}
