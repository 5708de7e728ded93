package nodedir

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// MembershipName is the file that holds a Membership. It is replaced as a whole.
//
//	 0   8  magic "WPCLUS\0\1" (last byte = format version)
//	 8  16  cluster id
//	24   8  node id
//	32   8  joined
//	40   1  1 = replaced
//	41   1  1 = removed
//	42   6  zero
//	48   n  cluster name, node name and node table, each preceded by its length (4)
//	..   8  XXH3-64 of everything before
const MembershipName = "cluster.meta"

const (
	membershipMagic  = 0x01_00_53_55_4c_43_50_57 // "WPCLUS\0\1" read little-endian
	membershipHeader = 48
	membershipMax    = 8 << 20
)

// Membership is a node's identity in its cluster, and what it needs to find the other nodes before it has a catalog.
type Membership struct {
	Cluster           [16]byte
	ClusterName, Name string
	Node, Joined      uint64
	// Replaced says that the directory succeeds a lost one, and that its replicas are not yet marked as suspect.
	Replaced bool
	// Removed says that the node was removed from the cluster and must never start again.
	Removed bool
	// Table is the encoded node table; empty = none is known.
	Table []byte
}

// ReadMembership returns nil if the directory has none.
func ReadMembership(fs vfs.FS, dir string) (*Membership, error) {
	path := filepath.Join(dir, MembershipName)
	b, err := vfs.ReadFile(fs, path, membershipMax)
	if vfs.IsNotExist(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("nodedir: read %s: %w", MembershipName, err)
	}
	if err := checkWhole(path, b, membershipMagic, membershipHeader); err != nil {
		return nil, err
	}
	var fields [3][]byte
	rest := b[membershipHeader : len(b)-8]
	for i := range fields {
		if len(rest) < 4 || uint64(len(rest)-4) < uint64(le.Uint32(rest)) {
			return nil, &CorruptError{path, "a field is truncated"}
		}
		fields[i], rest = rest[4:4+le.Uint32(rest)], rest[4+le.Uint32(rest):]
	}
	return &Membership{
		Cluster: [16]byte(b[8:]), Node: le.Uint64(b[24:]), Joined: le.Uint64(b[32:]), Replaced: b[40] == 1, Removed: b[41] == 1,
		ClusterName: string(fields[0]), Name: string(fields[1]), Table: fields[2],
	}, nil
}

// Save writes the membership durably. The directory must be locked, by Lock or Open.
func (m *Membership) Save(fs vfs.FS, dir string) error {
	b := append(le.AppendUint64(nil, membershipMagic), m.Cluster[:]...)
	b = append(le.AppendUint64(le.AppendUint64(b, m.Node), m.Joined), make([]byte, 8)...)
	if m.Replaced {
		b[40] = 1
	}
	if m.Removed {
		b[41] = 1
	}
	for _, field := range [][]byte{[]byte(m.ClusterName), []byte(m.Name), m.Table} {
		b = append(le.AppendUint32(b, uint32(len(field))), field...)
	}
	if err := vfs.ReplaceFile(fs, filepath.Join(dir, MembershipName), le.AppendUint64(b, xxh3.Hash(b))); err != nil {
		return fmt.Errorf("nodedir: write %s: %w", MembershipName, err)
	}
	return nil
}

// Lock creates and locks a directory that is not open, for the steps that precede Open.
func Lock(fs vfs.FS, dir string) (io.Closer, error) { return lockDir(&Config{FS: fs, Path: dir}) }

// ClusterOf returns the cluster that node.meta names. found is false if no node has ever opened the directory.
func ClusterOf(fs vfs.FS, dir string) (cluster [16]byte, found bool, err error) {
	m, err := readNodeMeta(fs, dir)
	if vfs.IsNotExist(err) {
		return cluster, false, nil
	}
	return m.cluster, err == nil, err
}

// Adopt atomically assigns a locked directory to another cluster.
func Adopt(fs vfs.FS, dir string, cluster [16]byte) error {
	m, err := readNodeMeta(fs, dir)
	if err != nil {
		return err
	}
	m.cluster = cluster
	return m.save(&Config{FS: fs, Path: dir})
}

func readNodeMeta(fs vfs.FS, dir string) (nodeMeta, error) {
	path := filepath.Join(dir, MetaName)
	b, err := vfs.ReadFile(fs, path, 4096)
	if err != nil {
		return nodeMeta{}, err
	}
	return decodeNodeMeta(path, b)
}

// Founders returns the nodes that Dir.SaveMembers recorded in a directory; nil = none.
func Founders(fs vfs.FS, dir string) ([]Member, error) {
	return (&Dir{cfg: Config{FS: fs, Path: dir}}).Members()
}
