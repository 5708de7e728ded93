package record

import (
	"errors"
	"fmt"
)

// VersionError means that a file has a format version that this release does not know, most likely that of a newer one. The file is
// intact, and must not be truncated, replaced or set aside.
type VersionError struct {
	// File is the path of the file.
	File string
	// Version is that of the file, and Known the one that this release reads.
	Version, Known uint8
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("%s has format version %d, but this release reads version %d: run the Whippet release that wrote it",
		e.File, e.Version, e.Known)
}

// CorruptionError means that a file does not hold what was written to it, at a position where a crash cannot be the cause. Reporting it
// changes no file; the caller can have the range repaired from another replica.
type CorruptionError struct {
	// File is the path of the corrupt file.
	File string
	// Position is the first corrupt byte.
	Position int64
	// Index is the Raft index of the corrupt record, or 0 if it is unknown.
	Index uint64
	// Reason says what is wrong.
	Reason string
	// Last means that no valid record follows. Only recovery sets it.
	Last bool
	// Err is the error of the read if the bytes are unreadable, which may be transient. It is nil if they were read and are wrong.
	Err error
}

// Unwrap returns the error of the read, if it failed.
func (e *CorruptionError) Unwrap() error { return e.Err }

// Error implements error.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("corrupt log %s at byte %d (index %d): %s", e.File, e.Position, e.Index, e.Reason)
}

// ScanError means that a segment does not continue with a valid record. Whether that is corruption or the torn end that a crash leaves
// depends on what was flushed, which only the caller knows.
type ScanError struct {
	// Pos and Index are those of the record that was expected.
	Pos   int64
	Index uint64
	// Reason says what is wrong.
	Reason string
	// Complete means that the record is not merely cut short, as it is after an interrupted write.
	Complete bool
	// Cause is the error of the read if the record is unreadable, and nil if it was read.
	Cause error
}

// Unwrap returns the error of the read, if it failed.
func (e *ScanError) Unwrap() error { return e.Cause }

// Error implements error.
func (e *ScanError) Error() string { return fmt.Sprintf("at byte %d: %s", e.Pos, e.Reason) }

// InFile returns the error as corruption of a file.
func (e *ScanError) InFile(file string) *CorruptionError {
	return &CorruptionError{File: file, Position: e.Pos, Index: e.Index, Reason: e.Reason, Err: e.Cause}
}

// AsCorruption turns a *ScanError into a *CorruptionError, and returns any other error as it is.
func AsCorruption(file string, err error) error {
	if invalid, ok := errors.AsType[*ScanError](err); ok {
		return invalid.InFile(file)
	}
	return err
}

// DecryptError means that a batch matches its checksum but cannot be decrypted. All replicas have the same bytes, so a repair cannot help.
type DecryptError struct {
	// Key is the id of the key that it is encrypted with.
	Key KeyID
	// Offset is that of its first message.
	Offset uint64
	// Missing means that this node lacks the key. Otherwise the batch has been tampered with.
	Missing bool
}

// Error implements error.
func (e *DecryptError) Error() string {
	if e.Missing {
		return fmt.Sprintf("messages starting at offset %d are encrypted with key %s, which is missing", e.Offset, e.Key)
	}
	return fmt.Sprintf("messages starting at offset %d were modified after encryption with key %s", e.Offset, e.Key)
}
