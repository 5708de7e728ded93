package debugcmd

import (
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// withJournal returns a view of a log's files that includes what the node's next start will replay from its journal. It writes nothing.
func withJournal(fs vfs.FS, logDir string) (view vfs.FS, corrupt *journal.CorruptError, err error) {
	if !segment.List(fs, logDir).Journaled() {
		return fs, nil, nil
	}
	for dir := logDir; dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		journaled, err := nodedir.IsJournaled(fs, dir)
		if vfs.IsNotExist(err) {
			continue
		}
		if err != nil || !journaled {
			return fs, nil, err
		}
		found, err := journal.Read(fs, dir)
		if err != nil {
			return nil, nil, err
		}
		view, err = journal.Overlay(fs, dir, found.Records)
		return view, found.Corrupt, err
	}
	return fs, nil, nil // a copy outside a data directory
}
