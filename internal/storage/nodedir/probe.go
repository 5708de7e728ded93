package nodedir

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// ProbeName is the file that Probe uses. Its content means nothing.
const ProbeName = "disk.probe"

// Probe writes a block to the device of a node's directory, and reads it back.
func Probe(fs vfs.FS, dir string) (err error) {
	f, err := fs.OpenFile(filepath.Join(dir, ProbeName), os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	block := make([]byte, 4096)
	if _, err := f.WriteAt(block, 0); err != nil {
		return err
	}
	if err := f.Datasync(); err != nil {
		return err
	}
	_ = f.DropCache(0, int64(len(block))) // otherwise the read comes from memory
	_, err = f.ReadAt(block, 0)
	return err
}
