package command

import "github.com/whippetmq/whippet/wire"

// Error codes that package wire does not define. Clients that only know wire's codes get the result of [Coarse].
const (
	// ErrRequestTooOld means that the request may have been executed, and its receipt is no longer kept.
	ErrRequestTooOld wire.ErrorCode = 85
	// ErrStaleIncarnation means that the request names another incarnation of the partition than the current one.
	ErrStaleIncarnation wire.ErrorCode = 87
	// ErrNotPrimary means that another node is the partition's primary, and that nothing was executed.
	ErrNotPrimary wire.ErrorCode = 89
	// ErrTooManyWaits means that the session or the node has reached its limit of waiting reads.
	ErrTooManyWaits wire.ErrorCode = 90
	// ErrProducerSequence means that a batch neither follows nor repeats the producer's last batches.
	ErrProducerSequence wire.ErrorCode = 92
	// ErrProducerFenced means that the partition has seen a higher epoch of the producer.
	ErrProducerFenced wire.ErrorCode = 93
	// ErrProducerUnknown means that the partition has no state for a producer whose sequence is not 0.
	ErrProducerUnknown wire.ErrorCode = 94
	// ErrProducerPartitionRequired means that an idempotent producer did not name a partition.
	ErrProducerPartitionRequired wire.ErrorCode = 95
	// ErrPartitionsLimitReached means that the cluster would have more partitions than its configuration or a node's memory allows.
	ErrPartitionsLimitReached wire.ErrorCode = 2022
	// ErrPartitionResizeDisabled means that the topic's partition count is fixed.
	ErrPartitionResizeDisabled wire.ErrorCode = 2023
	// ErrOptionNotUpdatable means that the option can only be set at creation.
	ErrOptionNotUpdatable wire.ErrorCode = 4103
	// ErrOptionNotResettable means that the option has no default.
	ErrOptionNotResettable wire.ErrorCode = 4104
	// ErrReadOnlyOption means that only the server sets the option.
	ErrReadOnlyOption wire.ErrorCode = 4105
	// ErrStreamEncryptionUnavailable means that a stream cannot have its own encryption key.
	ErrStreamEncryptionUnavailable wire.ErrorCode = 4106
	// ErrCannotModifyRootUser means that the root user cannot be renamed or deactivated.
	ErrCannotModifyRootUser wire.ErrorCode = 4108

	// ErrProducerMismatch means that a transactional id is unknown, or that a request names no producer.
	ErrProducerMismatch wire.ErrorCode = 9201
	// ErrTransactionState means that the request contradicts the state of the producer's transaction.
	ErrTransactionState wire.ErrorCode = 9202
	// ErrNotInTransaction means that the participant has not been added to an open transaction, or that the transaction has ended.
	ErrNotInTransaction wire.ErrorCode = 9203
	// ErrTransactionBusy means that the producer's previous transaction has not completed. The request may be repeated.
	ErrTransactionBusy wire.ErrorCode = 9204
	// ErrStaleGrant means that a participant cannot tell whether a grant is still valid. The request may be repeated with a new one.
	ErrStaleGrant wire.ErrorCode = 9205
	// ErrTooManyTransactions means that a coordinator or a partition has no room for another transaction. The request may be repeated.
	ErrTooManyTransactions wire.ErrorCode = 9206
	// ErrTooManyParticipants means that the transaction would exceed its limit of partitions.
	ErrTooManyParticipants wire.ErrorCode = 9207
	// ErrOffsetConflict means that a transaction's consumer offset has been changed or prepared by someone else.
	ErrOffsetConflict wire.ErrorCode = 9208
	// ErrOtherContents means that the producer has committed a transaction with other messages or offsets than the request's.
	ErrOtherContents wire.ErrorCode = 9209

	// ErrInvalidACL means that an ACL or a filter is malformed.
	ErrInvalidACL wire.ErrorCode = 9210
	// ErrTooManyACLs means that the cluster or the request would exceed its limit of ACLs.
	ErrTooManyACLs wire.ErrorCode = 9211
	// ErrRenameLiftsRevocation means that the new name of a user or topic would take it out of a deny ACL or a deactivation.
	ErrRenameLiftsRevocation wire.ErrorCode = 9212

	// ErrInvalidQuota means that a quota or a filter is malformed.
	ErrInvalidQuota wire.ErrorCode = 9215
	// ErrTooManyQuotas means that the cluster or the request would exceed its limit of quotas.
	ErrTooManyQuotas wire.ErrorCode = 9216

	// ErrMirrorNotFound means that no mirror has the name.
	ErrMirrorNotFound wire.ErrorCode = 9220
	// ErrMirrorExists means that another mirror has the name.
	ErrMirrorExists wire.ErrorCode = 9221
	// ErrTooManyMirrors means that the cluster has reached its limit of mirrors.
	ErrTooManyMirrors wire.ErrorCode = 9222
	// ErrMirrorConflict means that the state of a mirror or of its topics does not allow the change.
	ErrMirrorConflict wire.ErrorCode = 9223
	// ErrInvalidMirror means that a mirror's settings are malformed.
	ErrInvalidMirror wire.ErrorCode = 9224
	// ErrMirrorSource means that a mirror's source is unreachable, or has refused a request.
	ErrMirrorSource wire.ErrorCode = 9225
	// ErrMirrorTopic means that a mirror topic cannot be written or changed before its promotion.
	ErrMirrorTopic wire.ErrorCode = 9226
	// ErrImportPending means that a topic cannot be written before its import or its restore is finished.
	ErrImportPending wire.ErrorCode = 9227
)

// Coarse returns the code of package wire that is closest to the given one. Codes of package wire are returned unchanged.
func Coarse(code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case ErrRequestTooOld:
		return wire.ErrTransientNotCommitted
	case ErrStaleIncarnation, ErrMirrorNotFound:
		return wire.ErrResourceNotFound
	case ErrNotPrimary, ErrTooManyWaits, ErrTransactionBusy, ErrStaleGrant, ErrTooManyTransactions:
		return wire.ErrTransientNotAccepted
	case ErrProducerSequence, ErrProducerFenced, ErrProducerUnknown, ErrProducerPartitionRequired:
		return wire.ErrInvalidCommand
	case ErrProducerMismatch, ErrTransactionState, ErrNotInTransaction, ErrTooManyParticipants, ErrOtherContents:
		return wire.ErrInvalidCommand
	case ErrInvalidACL, ErrTooManyACLs, ErrInvalidQuota, ErrTooManyQuotas:
		return wire.ErrInvalidCommand
	case ErrMirrorExists, ErrTooManyMirrors, ErrMirrorConflict, ErrInvalidMirror, ErrMirrorSource, wire.ErrObjectStore:
		return wire.ErrInvalidCommand
	case wire.ErrQueueNotFound, wire.ErrStaleReceipt:
		return wire.ErrResourceNotFound
	case wire.ErrQueueExists, wire.ErrTooManyQueues, wire.ErrInvalidQueue, wire.ErrQueueConflict, wire.ErrLockLost, wire.ErrNotScheduled:
		return wire.ErrInvalidCommand
	case ErrOffsetConflict:
		return wire.ErrInvalidOffset
	case ErrPartitionsLimitReached:
		return wire.ErrTooManyPartitions
	case ErrPartitionResizeDisabled, ErrStreamEncryptionUnavailable, ErrMirrorTopic, ErrImportPending:
		return wire.ErrFeatureUnavailable
	case ErrOptionNotUpdatable, ErrOptionNotResettable, ErrReadOnlyOption:
		return wire.ErrUnsupportedOptionKey
	case ErrRenameLiftsRevocation:
		return wire.ErrCannotChangePermissions
	case ErrCannotModifyRootUser:
		return wire.ErrUnauthorized
	}
	return code
}
