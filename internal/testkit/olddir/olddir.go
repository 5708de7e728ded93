// Package olddir gives a node's data directory the form in which release 0.7.0 leaves it. That release caches writes without caching marks.
package olddir

import (
	"encoding/binary"
	"path"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Positions and values in node.meta and suspects.meta: see docs/internals/storage-format.md.
const (
	stateByte        = 56
	runningWithMarks = 3
	running          = 0

	suspectsHeader = 32
	suspectsRecord = 16
	cachingByte    = 10

	checksumBytes = 8
	fileLimit     = 1 << 20
)

// Rewrite converts the directory of a node that is down. It flushes none of the logs.
func Rewrite(fs vfs.FS, dir string) error {
	err := edit(fs, path.Join(dir, "node.meta"), func(b []byte) {
		if b[stateByte] == runningWithMarks {
			b[stateByte] = running
		}
	})
	if err != nil {
		return err
	}
	return edit(fs, path.Join(dir, "suspects.meta"), func(b []byte) {
		for at := suspectsHeader; at < len(b); at += suspectsRecord {
			b[at+cachingByte] = 0
		}
	})
}

// edit changes the content of a file that ends with a checksum, if it exists.
func edit(fs vfs.FS, name string, change func([]byte)) error {
	b, err := vfs.ReadFile(fs, name, fileLimit)
	if vfs.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	b = b[:len(b)-checksumBytes]
	change(b)
	return vfs.ReplaceFile(fs, name, binary.LittleEndian.AppendUint64(b, xxh3.Hash(b)))
}
