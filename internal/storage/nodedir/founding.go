package nodedir

import (
	"fmt"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// FoundingName is an empty file. It marks the directory of a founder that started empty, until all founders have connected. Until then
// it may be the emptied directory of a cluster that exists, and its metadata that of a second cluster with the same ID.
const FoundingName = "founding"

// Founding reports whether a directory has the mark.
func Founding(fs vfs.FS, dir string) (bool, error) {
	_, err := fs.Stat(filepath.Join(dir, FoundingName))
	if err != nil && !vfs.IsNotExist(err) {
		return false, fmt.Errorf("nodedir: %w", err)
	}
	return err == nil, nil
}

// SetFounding durably creates or removes the mark. The directory must be locked.
func SetFounding(fs vfs.FS, dir string, founding bool) (err error) {
	if path := filepath.Join(dir, FoundingName); founding {
		err = vfs.ReplaceFile(fs, path, nil)
	} else if err = fs.RemoveAll(path); err == nil {
		err = fs.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("nodedir: write %s: %w", FoundingName, err)
	}
	return nil
}
