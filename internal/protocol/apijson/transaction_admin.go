package apijson

import "github.com/whippetmq/whippet/wire"

// TransactionList is a page of transactions.
type TransactionList struct {
	Complete     bool                 `json:"complete"`
	Total        uint32               `json:"total"`
	Next         *string              `json:"next"`
	Transactions []TransactionSummary `json:"transactions"`
}

// TransactionListOf converts a reply.
func TransactionListOf(l *wire.Transactions) TransactionList {
	return TransactionList{!l.Incomplete, l.Total, NullIfEmpty(l.Next), each(l.Transactions, transactionSummaryOf)}
}

// TransactionSummary is a transactional id with its open or last transaction. Times are in microseconds.
type TransactionSummary struct {
	ID              string  `json:"transactional_id"`
	State           string  `json:"state"`
	User            *string `json:"user"`
	Coordinator     string  `json:"coordinator"`
	ProducerID      int64   `json:"producer_id"`
	ProducerEpoch   int16   `json:"producer_epoch"`
	Number          uint64  `json:"number,string"` // it exceeds the integers of JavaScript
	Timeout         uint64  `json:"timeout"`
	Started         *uint64 `json:"started_at"`
	Age             *uint64 `json:"age"` // nil unless it is open
	PartitionsCount uint32  `json:"partitions_count"`
}

func transactionSummaryOf(t *wire.Transaction) TransactionSummary {
	v := TransactionSummary{
		t.ID, t.State, NullIfEmpty(t.User), t.Coordinator, t.ProducerID, t.ProducerEpoch, t.Number, t.Timeout, unless(t.Started, 0), nil,
		t.PartitionsCount,
	}
	if t.Open() {
		v.Age = new(t.Age)
	}
	return v
}

// TransactionDetails is a transaction with its partitions.
type TransactionDetails struct {
	TransactionSummary

	GroupOffsets bool                   `json:"group_offsets"`
	Partitions   []TransactionPartition `json:"partitions"`
}

// TransactionDetailsOf converts a reply.
func TransactionDetailsOf(d *wire.TransactionDetails) TransactionDetails {
	return TransactionDetails{transactionSummaryOf(&d.Transaction), d.GroupOffsets, each(d.Partitions, transactionPartitionOf)}
}

// TransactionPartition is a partition of an open transaction.
type TransactionPartition struct {
	StreamID    uint32 `json:"stream_id"`
	Stream      string `json:"stream_name"`
	TopicID     uint32 `json:"topic_id"`
	Topic       string `json:"topic_name"`
	KafkaName   string `json:"kafka_name"`
	PartitionID uint32 `json:"partition_id"`
	FirstOffset *int64 `json:"first_offset"`
	End         *int64 `json:"end_offset"`
	Blocked     *int64 `json:"blocked_offsets"`
}

func transactionPartitionOf(p *wire.TransactionPartition) TransactionPartition {
	return TransactionPartition{
		p.StreamID, p.Stream, p.TopicID, p.Topic, p.KafkaName, p.PartitionID, known(p.FirstOffset), known(p.End), known(p.Blocked()),
	}
}

// BlockedPartitions lists the partitions in which an open transaction holds consumers back.
type BlockedPartitions struct {
	Unavailable uint32             `json:"unavailable_partitions"`
	Total       uint32             `json:"total"`
	Partitions  []BlockedPartition `json:"partitions"`
}

// BlockedPartition is a partition with its oldest open transaction.
type BlockedPartition struct {
	TransactionPartition

	TransactionalID      *string `json:"transactional_id"`
	CoordinatorReachable bool    `json:"coordinator_reachable"`
	ProducerID           int64   `json:"producer_id"`
	Age                  uint64  `json:"age"`
}

// BlockedPartitionsOf converts a reply.
func BlockedPartitionsOf(b *wire.BlockedPartitions) BlockedPartitions {
	return BlockedPartitions{b.Unavailable, b.Total, each(b.Partitions, func(p *wire.BlockedPartition) BlockedPartition {
		partition := transactionPartitionOf(&p.TransactionPartition)
		return BlockedPartition{partition, NullIfEmpty(p.TransactionalID), !p.Incomplete, p.ProducerID, p.Age}
	})}
}
