package nodedir

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Member is a node of the cluster, as the configurations of all nodes name it.
type Member struct {
	Node uint64
	Name string // empty = not known
}

// members.meta holds the nodes of the cluster that the directory belongs to. It is replaced as a whole; a node on its own, and one
// whose cluster has never worked, has none.
//
//	 0  8  magic "WPMEMB\0\1" (last byte = format version)
//	 8  4  number of nodes
//	12  4  zero
//	16  n  for each: node (8), length of its name (4), name; ascending by node
//	..  8  XXH3-64 of everything before
const (
	membersName   = "members.meta"
	membersMagic  = 0x01_00_42_4d_45_4d_50_57 // "WPMEMB\0\1" read little-endian
	membersHeader = 16
	membersRecord = 12
	membersMax    = 1 << 20
)

func encodeMembers(ms []Member) []byte {
	b := le.AppendUint64(nil, membersMagic)
	b = le.AppendUint64(b, uint64(len(ms)))
	for _, m := range ms {
		b = le.AppendUint64(b, m.Node)
		b = le.AppendUint32(b, uint32(len(m.Name)))
		b = append(b, m.Name...)
	}
	return le.AppendUint64(b, xxh3.Hash(b))
}

func decodeMembers(path string, b []byte) ([]Member, error) {
	if err := checkWhole(path, b, membersMagic, membersHeader); err != nil {
		return nil, err
	}
	var ms []Member
	for r := b[membersHeader : len(b)-8]; len(r) > 0; {
		if len(r) < membersRecord || uint64(len(r)) < membersRecord+uint64(le.Uint32(r[8:])) {
			return nil, &CorruptError{path, "a node name is truncated"}
		}
		end := membersRecord + int(le.Uint32(r[8:]))
		ms = append(ms, Member{Node: le.Uint64(r), Name: string(r[membersRecord:end])})
		r = r[end:]
	}
	return ms, nil
}

// Members is what the directory knows of the cluster's nodes, ascending; nil = nothing.
func (d *Dir) Members() ([]Member, error) {
	path := filepath.Join(d.cfg.Path, membersName)
	b, err := vfs.ReadFile(d.cfg.FS, path, membersMax)
	switch {
	case vfs.IsNotExist(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("nodedir: read %s: %w", membersName, err)
	}
	return decodeMembers(path, b)
}

// SaveMembers records the cluster's nodes, given ascending. Durable when it returns nil.
func (d *Dir) SaveMembers(ms []Member) error {
	path, b := filepath.Join(d.cfg.Path, membersName), encodeMembers(ms)
	if had, err := vfs.ReadFile(d.cfg.FS, path, membersMax); err == nil && bytes.Equal(had, b) {
		return nil
	}
	if err := vfs.ReplaceFile(d.cfg.FS, path, b); err != nil {
		return fmt.Errorf("nodedir: write %s: %w", membersName, err)
	}
	return nil
}
