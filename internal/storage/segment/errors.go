package segment

import "errors"

// Errors of a log. Compare with errors.Is.
var (
	// ErrDiskFull: there is no free disk space. Nothing of the write is in the log's
	// files; it may be done again later.
	ErrDiskFull = errors.New("disk full")
	// ErrSyncFailed: a flush failed, so what is on the disk is unknown. The
	// log refuses everything from then on.
	ErrSyncFailed = errors.New("flush failed, log is unusable")
	// ErrNeedsRepair: Open could not read some of the records from which it learns
	// the log's end. It comes with a *record.CorruptionError.
	ErrNeedsRepair = errors.New("the end of the log is unknown")
	// ErrClosed: the log is closed.
	ErrClosed = errors.New("log is closed")
	// ErrCommitted: a cut below the committed index was asked for, which
	// means that an invariant of the group is broken.
	ErrCommitted = errors.New("committed entries cannot be truncated")
	// ErrInvalidEntry: an entry does not continue the log, or is not
	// well-formed.
	ErrInvalidEntry = errors.New("entry is invalid for this log")
	// ErrTrimmed: the entry was deleted by retention.
	ErrTrimmed = errors.New("entry is no longer in the log")
	// ErrOutOfRange: the entry is after the end of the log.
	ErrOutOfRange = errors.New("entry is not in the log")
	// ErrOrder: a write was done before an earlier one, or twice.
	ErrOrder = errors.New("write out of order")
	// ErrNoCheckpoint: there is no valid checkpoint.
	ErrNoCheckpoint = errors.New("no valid checkpoint")
)
