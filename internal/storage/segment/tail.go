package segment

import (
	"errors"
	"os"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// This file is what recovery does about the tail of a log: the records that are not known to be durable.

// restoreLostWrites makes sure that the device has, or will get, all of the tail that can be read. After a failed flush the page cache
// serves records that no flush writes any more. The log would continue after them, and a reboot would cut it at the hole.
//
// It cannot depend on a record of the failure: a process that is killed during the flush consumes the error and tells nobody.
func (r *recovery) restoreLostWrites() error {
	for i, f := range r.files {
		if later := r.files[i+1:]; len(later) > 0 && later[0].reason == "" && later[0].start.Index <= r.durable {
			continue
		}
		var from int64
		if f.reason == "" && r.durable > f.start.Index {
			if err := r.loadIndex(f); err != nil {
				return err
			}
			if e := f.idx.Entries.ByIndex(r.durable - f.start.Index); e >= 0 {
				from = int64(f.idx.Entries[e].Pos)
			}
		}
		if err := r.restoreFile(f, from); err != nil {
			return err
		}
	}
	return nil
}

func (r *recovery) restoreFile(f *found, from int64) (err error) {
	file := f.file
	if file == nil {
		if file, err = r.l.fs.OpenFile(f.path+logSuffix, os.O_RDWR); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, file.Close()) }()
	}
	n, err := vfs.RestoreLostWrites(file, from)
	if r.out.Restored += n; err == nil && n > 0 {
		err = file.Datasync()
	}
	if err != nil {
		return r.l.fail(err)
	}
	return nil
}

// looksTorn reports whether a break looks like a write that a crash has interrupted: the record is cut short, or a sector of it was
// never written. Anything else may be corruption of a record that was flushed and acknowledged.
func (f *found) looksTorn(fs vfs.FS, b *record.ScanError) (bool, error) {
	switch {
	case b.Pos >= record.SegmentHeaderSize && !b.Complete, f.size < record.SegmentHeaderSize, b.Pos >= f.size:
		return true, nil
	case b.Pos < record.SegmentHeaderSize && !f.broken:
		return true, nil // the end of the file before is missing
	}
	file, done, err := f.open(fs)
	if err != nil {
		return false, err
	}
	defer done()
	// A little more than the record is read, since only its last few bytes may lie in the sector that was lost.
	read := func(n int64) ([]byte, error) {
		raw := make([]byte, min(n+record.ControlHeaderSize, f.size-b.Pos))
		_, err := file.ReadAt(raw, b.Pos)
		return raw, err
	}
	raw, err := read(record.HeaderSize)
	if err == nil {
		rec, reason := record.ParseHeader(raw)
		if reason == "" {
			raw, err = read(rec.Length)
		} else if vfs.BeginsBlank(raw, b.Pos) { // a few zeros prove little by themselves, but these explain the invalid header
			return true, nil
		}
	}
	switch {
	case vfs.IsUnreadable(err):
		return false, nil
	case err != nil:
		return false, err
	}
	return slices.Max(raw[:min(len(raw), record.ControlHeaderSize)]) == 0 || vfs.HasBlankSector(raw, b.Pos), nil
}
