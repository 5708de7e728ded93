package segment

import (
	"errors"
	"fmt"
)

// Errors of a log. Compare with errors.Is.
var (
	// ErrDiskFull: there is no room. Nothing of the write is in the log's
	// files; it may be done again later.
	ErrDiskFull = errors.New("disk full")
	// ErrSyncFailed: a flush failed, so what is on the disk is unknown. The
	// log refuses everything from then on.
	ErrSyncFailed = errors.New("flush failed, log is unusable")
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
	// ErrOutOfRange: the entry is behind the end of the log.
	ErrOutOfRange = errors.New("entry is not in the log")
	// ErrOrder: a write was done before an earlier one, or twice.
	ErrOrder = errors.New("write out of order")
	// ErrNoCheckpoint: there is no valid checkpoint.
	ErrNoCheckpoint = errors.New("no valid checkpoint")
)

// VersionError tells that a file was written in a format that this program
// does not know, most likely by a newer one. The file is whole: it is neither
// damage nor a torn end, and must not be cut, replaced or set aside.
type VersionError struct {
	// File is the path of the file.
	File string
	// Version is that of the file, Known the one that can be read.
	Version, Known uint8
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("%s has format version %d, but this release reads version %d: run the Whippet release that wrote it",
		e.File, e.Version, e.Known)
}

// LargeError tells that the first batch to be read is larger than the reader wanted.
type LargeError struct{ Size int }

// Error implements error.
func (e *LargeError) Error() string { return fmt.Sprintf("the batch has %d bytes", e.Size) }

// DamageError tells that a file does not hold what was written to it, in a
// place where a crash cannot be the reason. The files are left as they are.
type DamageError struct {
	// File is the path of the damaged file.
	File string
	// Position is where in the file the damage begins.
	Position int64
	// Index is the raft index of the damaged record, as far as it is known.
	Index uint64
	// Reason says what is wrong.
	Reason string
	// Last tells that nothing whole is behind it. Only Open says so.
	Last bool
	// Err is the error of the read when the bytes are unreadable, which may be transient; nil when they were read and are wrong.
	Err error
}

// Unwrap returns the error of the read, if it failed.
func (e *DamageError) Unwrap() error { return e.Err }

// Error implements error.
func (e *DamageError) Error() string {
	return fmt.Sprintf("corrupt log %s at byte %d (index %d): %s", e.File, e.Position, e.Index, e.Reason)
}

// DecryptError tells that a batch cannot be read, although it is as it was written.
type DecryptError struct {
	// Key is the id of the key that it is encrypted with.
	Key KeyID
	// Offset is that of its first message.
	Offset uint64
	// Missing tells that there is no such key; else somebody has changed the batch.
	Missing bool
}

// Error implements error.
func (e *DecryptError) Error() string {
	if e.Missing {
		return fmt.Sprintf("messages starting at offset %d are encrypted with key %s, which is missing", e.Offset, e.Key)
	}
	return fmt.Sprintf("messages starting at offset %d were modified after encryption with key %s", e.Offset, e.Key)
}
