package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/wire"
)

var (
	errForeignTransactionalID = errorf(codeTransactionalIDUnauthorized, "the transactional id belongs to another user, or ACLs deny it")
	errNotAttempted           = errorf(codeOperationNotAttempted, "another partition of the request is invalid")
	errAbortable              = errorf(codeTransactionAbortable, "the partition is not part of an open transaction: abort it")
)

// offsetsAbortableSince is the first version of TxnOffsetCommit with TRANSACTION_ABORTABLE.
const offsetsAbortableSince = 4

// isUnavailable reports whether a coordinator has not answered. The request may or may not have taken effect.
func isUnavailable(err error) bool {
	return errors.Is(err, wire.ErrTransientNotAccepted) || errors.Is(err, wire.ErrTransientNotCommitted) ||
		errors.Is(err, coordinator.ErrUnavailable)
}

// transactionCode is codeOf for a producer's request to a coordinator. Clients treat a code that they do not expect from the API, or that
// its version lacks, as fatal.
func transactionCode(req kmsg.Request, err error) int16 {
	_, offsets := req.(*kmsg.TxnOffsetCommitRequest)
	switch {
	case err == nil:
		return 0
	case errors.Is(err, command.ErrTransactionBusy) && !offsets:
		return codeConcurrentTransactions
	case isUnavailable(err), codeOf(err) == codeNotEnoughReplicas:
		return codeCoordinatorNotAvailable
	case errors.Is(err, command.ErrProducerFenced) && knowsProducerFenced(req):
		return codeProducerFenced
	case errors.Is(err, command.ErrNotInTransaction) && offsets && req.GetVersion() >= offsetsAbortableSince:
		return codeTransactionAbortable
	}
	return codeOf(err)
}

// knowsProducerFenced reports whether the response has PRODUCER_FENCED (KIP-588). The others use INVALID_PRODUCER_EPOCH.
func knowsProducerFenced(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		return req.Version >= 4
	case *kmsg.AddPartitionsToTxnRequest, *kmsg.AddOffsetsToTxnRequest, *kmsg.EndTxnRequest:
		return req.GetVersion() >= 2
	}
	return false
}
