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
	// ErrPartitionsLimitReached means that the cluster would have more partitions than its configuration allows.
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
)

// Coarse returns the code of package wire that is closest to the given one. Codes of package wire are returned unchanged.
func Coarse(code wire.ErrorCode) wire.ErrorCode {
	switch code {
	case ErrRequestTooOld:
		return wire.ErrTransientNotCommitted
	case ErrStaleIncarnation:
		return wire.ErrResourceNotFound
	case ErrNotPrimary, ErrTooManyWaits:
		return wire.ErrTransientNotAccepted
	case ErrProducerSequence, ErrProducerFenced, ErrProducerUnknown, ErrProducerPartitionRequired:
		return wire.ErrInvalidCommand
	case ErrPartitionsLimitReached:
		return wire.ErrTooManyPartitions
	case ErrPartitionResizeDisabled, ErrStreamEncryptionUnavailable:
		return wire.ErrFeatureUnavailable
	case ErrOptionNotUpdatable, ErrOptionNotResettable, ErrReadOnlyOption:
		return wire.ErrUnsupportedOptionKey
	case ErrCannotModifyRootUser:
		return wire.ErrUnauthorized
	}
	return code
}
