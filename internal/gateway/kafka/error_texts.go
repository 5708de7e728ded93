package kafka

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// errorTexts has the messages of the codes in errorCodes that package wire does not know.
var errorTexts = map[wire.ErrorCode]string{
	command.ErrProducerSequence:    "the batch does not continue the producer's sequence",
	command.ErrProducerFenced:      "the producer's epoch is stale: another instance has started, or its transaction has timed out",
	command.ErrProducerMismatch:    "the producer id does not belong to the transactional id",
	command.ErrTransactionState:    "the state of the transaction does not allow the request",
	command.ErrNotInTransaction:    "the partition is not part of an open transaction",
	command.ErrTooManyParticipants: "the transaction has reached its limit of partitions",
	command.ErrTransactionBusy:     "the producer's previous transaction is still completing",
	command.ErrStaleGrant:          "the transaction must be verified again",
	command.ErrTooManyTransactions: "the limit of open transactions has been reached",

	command.ErrPartitionsLimitReached:  "the cluster has reached its limit of partitions: see metadata.partitions_max and the nodes' memory",
	command.ErrPartitionResizeDisabled: "the topic's partition count is fixed",
	command.ErrMirrorTopic:             "the topic is a mirror",
}
