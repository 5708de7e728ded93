package segment

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// A log whose oldest files are missing was trimmed, or somebody has deleted them. Its entries cannot always tell which: a deletion does not
// wait until the entry of its trim is flushed, so that a loss of power can take the entry and leave the deletion; and a copy can begin
// after a trim that is newer than its checkpoint. So an empty file, the start mark, names the offset with which the log is meant to begin.
const startSuffix = ".start"

// MarkStart says, durably, that the log in dir needs no messages below an offset of a purge generation.
func MarkStart(fs vfs.FS, dir string, generation, offset uint64) error {
	if offset == 0 {
		return nil
	}
	dir = generationDir(dir, generation)
	name := func(offset uint64) string { return filepath.Join(dir, segmentName(offset, 0, false)+startSuffix) }
	files, err := fs.List(dir)
	switch old := markedStart(files); {
	case err != nil:
	case old == 0:
		var f vfs.File
		if f, err = fs.Create(name(offset)); err == nil {
			err = f.Close()
		}
	case old < offset:
		err = fs.Rename(name(old), name(offset))
	}
	if err == nil {
		err = fs.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("mark the start of the log: %w", err)
	}
	return nil
}

// markedStart is the offset of the mark in the directory of a generation, 0 without one.
func markedStart(files []vfs.DirEntry) (start uint64) {
	for _, f := range files {
		if digits, ok := strings.CutSuffix(f.Name, startSuffix); ok {
			if offset, err := strconv.ParseUint(digits, 10, 64); err == nil {
				start = max(start, offset)
			}
		}
	}
	return start
}

// CheckStart tells whether the oldest messages are gone although nobody trimmed them: files were deleted. The error is a
// *record.CorruptionError. A log of a release that made no marks has to be applied to its end first: the trim may still be to come.
func (l *Log) CheckStart() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if err := l.checkImage(); err != nil {
		return err
	}
	return l.checkStart(l.visible()[0])
}

// checkStart looks at the first visible segment; l.mu is held.
func (l *Log) checkStart(first *seg) error {
	var keep uint64
	image := l.images.current()
	for _, t := range [...]trim{l.trim, l.marked, {image.Generation, image.start()}} {
		if t.generation == first.start.Generation {
			keep = max(keep, t.offset)
		}
	}
	if first.start.Offset <= keep {
		return nil
	}
	return &record.CorruptionError{File: first.path + logSuffix, Index: first.firstIndex(),
		Reason: fmt.Sprintf("the files before it are missing (offsets %d to %d)", keep, first.start.Offset-1)}
}
