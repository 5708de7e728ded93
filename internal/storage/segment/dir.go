package segment

import (
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Dir is the directory of a log as it was when it was listed. Listing is about half the work of opening a short log, so all that
// looks at a directory at the start shares one.
type Dir struct {
	Entries []vfs.DirEntry // none when the directory does not exist
	Err     error          // of the listing; the methods return it

	fs   vfs.FS
	path string
}

// List lists the directory of a log.
func List(fs vfs.FS, path string) Dir {
	entries, err := fs.List(path)
	if vfs.IsNotExist(err) {
		err = nil
	}
	return Dir{Entries: entries, Err: err, fs: fs, path: filepath.Clean(path)}
}
