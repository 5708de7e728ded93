package segment

import (
	"errors"
	"os"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Open keeps an unreadable tail, because the error may be transient and the records may have been flushed. That would keep a log closed
// for ever after this sequence:
//
//  1. A flush fails. The pages stay readable, but will never be written.
//  2. The kernel evicts them. The file keeps its size, and ext4 fails every read of the missing blocks until it is mounted again.
//  3. The storage recovers, and Open finds an unreadable tail, on every replica if they share the storage.
//
// Only the process that saw the flush fail knows where the flushed records end.

// UnflushedTail is the end of a segment that a failed flush has left in doubt.
type UnflushedTail struct {
	File      string
	From      int64 // no flush of the file has covered a byte from here on
	Journaled int64 // end of the bytes that the journal has taken; 0 = none
}

// UnflushedTails returns the tails of a log that MayHaveLostWrites. Owner, before Close.
func (l *Log) UnflushedTails() (tails []UnflushedTail) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.dirty {
		tail := UnflushedTail{File: s.path + logSuffix, From: max(s.durable, s.inherited)}
		if l.journaled != nil && l.journaled.s == s {
			tail.Journaled = l.journaled.end
		}
		tails = append(tails, tail)
	}
	return tails
}

// CutUnreadable truncates the file at the first page of the tail that cannot be read, and returns the number of bytes that it has removed.
// They are lost as in a power failure. The log must be closed, and its replica suspect.
func (t UnflushedTail) CutUnreadable(fs vfs.FS) (removed int64, err error) {
	f, err := fs.OpenFile(t.File, os.O_RDONLY)
	if vfs.IsNotExist(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	page := make([]byte, record.PageSize)
	for at := t.From; at < size; {
		n := min(size-at, record.PageSize-at%record.PageSize)
		_, err = f.ReadAt(page[:n], at)
		if vfs.IsUnreadable(err) {
			return size - at, truncateDurably(fs, t.File, at)
		}
		if err != nil {
			return 0, err
		}
		at += n
	}
	return 0, nil
}
