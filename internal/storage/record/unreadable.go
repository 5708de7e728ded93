package record

import (
	"errors"
	"io"
	"syscall"
)

// ErrUnreadable is the error of a read that hits a bad sector. It is the operating system's own error, so a local file needs no adapter;
// any other io.ReaderAt wraps it.
//
// Unreadable bytes are repaired like corrupt ones, since writing them again makes the device remap the sector. Unlike corruption the
// error may be transient, so it is never taken for a torn end.
var ErrUnreadable error = syscall.EIO

// PageSize is the unit in which a buffered read fails when a sector is bad.
const PageSize = 4096

func unreadableAt(pos int64, index uint64, cause error) *ScanError {
	return &ScanError{Pos: pos, Index: index, Reason: "unreadable: " + cause.Error(), Complete: true, Cause: cause}
}

// ReadZeroFilled fills b from a position, with zeros for unreadable pages and beyond the end. unreadable is the error of such a page.
func ReadZeroFilled(f io.ReaderAt, b []byte, pos int64) (unreadable, err error) {
	read := func(b []byte, pos int64) error {
		n, err := f.ReadAt(b, pos)
		clear(b[n:])
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	if err := read(b, pos); !errors.Is(err, ErrUnreadable) {
		return nil, err
	}
	for len(b) > 0 {
		n := min(int64(len(b)), PageSize-pos%PageSize)
		if err := read(b[:n], pos); errors.Is(err, ErrUnreadable) {
			unreadable = err
		} else if err != nil {
			return nil, err
		}
		b, pos = b[n:], pos+n
	}
	return unreadable, nil
}

// ReadRange fills b from a position within a record, and verifies nothing. A short or unreadable file is a *ScanError.
func ReadRange(f io.ReaderAt, b []byte, h *Header, at int64) error {
	switch n, err := f.ReadAt(b, h.Pos+at); {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return h.BodyError(reasonTruncated)
	case errors.Is(err, ErrUnreadable):
		return unreadableAt(h.Pos, h.Index, err)
	default:
		return err
	}
}
