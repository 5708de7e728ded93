package nodedir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// distrustMark tells the next process that a suspicion could not be stored, so that it treats its start like one after a power loss.
// The mark is a non-zero length of the lock file: setting it needs neither a new name nor a block, which a full disk would refuse.
// It is never flushed, because the loss of the page cache has the same effect.
type distrustMark struct {
	fs  vfs.FS
	dir string
}

func (m distrustMark) isSet() (bool, error) {
	info, err := m.fs.Stat(filepath.Join(m.dir, LockName))
	if err != nil {
		return false, fmt.Errorf("nodedir: %w", err)
	}
	return info.Size != 0, nil
}

func (m distrustMark) set() error { return m.resize(1) }

func (m distrustMark) clear() error {
	if set, err := m.isSet(); !set {
		return err
	}
	return m.resize(0)
}

func (m distrustMark) resize(size int64) error {
	f, err := m.fs.OpenFile(filepath.Join(m.dir, LockName), os.O_RDWR)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Close())
}
