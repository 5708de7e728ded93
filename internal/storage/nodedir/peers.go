package nodedir

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// peers.meta holds the newest identity that was seen of every other node. It is replaced as a whole.
//
//	 0  8  magic "WPPEER\0\1" (last byte = format version)
//	 8  4  number of nodes
//	12  4  zero
//	16  n  40 each: node (8), directory (16), starts (8), run (8); ascending by node
//	..  8  XXH3-64 of everything before
//
// The identities that a node had before its last directory replacements are stored under [formerKey].
const (
	peersName   = "peers.meta"
	peersMagic  = 0x01_00_52_45_45_50_50_57 // "WPPEER\0\1" read little-endian
	peersHeader = 16
	peersRecord = 40
	peersMax    = 1 << 20

	// formerDirectories is how many replaced directories are remembered per node.
	formerDirectories = 16
)

// formerKey is the key of a node's identity the given number of replacements ago. It is no node id, so a release that does not know
// these records carries them along.
func formerKey(node, age uint64) uint64 { return node | age<<56 }

// Peers remembers the directories of the other nodes.
type Peers struct {
	fs   vfs.FS
	path string
	self uint64

	mu    sync.Mutex
	known map[uint64]Identity
}

func openPeers(cfg *Config) (*Peers, error) {
	p := &Peers{fs: cfg.FS, path: filepath.Join(cfg.Path, peersName), self: cfg.Node, known: map[uint64]Identity{}}
	b, err := vfs.ReadFile(p.fs, p.path, peersMax)
	switch {
	case vfs.IsNotExist(err):
		return p, nil
	case err != nil:
		return nil, fmt.Errorf("nodedir: read %s: %w", peersName, err)
	}
	p.known, err = decodePeers(p.path, b)
	return p, err
}

func encodePeers(known map[uint64]Identity) []byte {
	b := make([]byte, peersHeader, peersHeader+peersRecord*len(known)+8)
	le.PutUint64(b, peersMagic)
	le.PutUint32(b[8:], uint32(len(known)))
	for _, node := range slices.Sorted(maps.Keys(known)) {
		id := known[node]
		b = le.AppendUint64(b, node)
		b = append(b, id.Directory[:]...)
		b = le.AppendUint64(b, id.Starts)
		b = le.AppendUint64(b, id.Run)
	}
	return le.AppendUint64(b, xxh3.Hash(b))
}

func decodePeers(path string, b []byte) (map[uint64]Identity, error) {
	if err := checkWhole(path, b, peersMagic, peersHeader); err != nil {
		return nil, err
	}
	if uint64(len(b)) != peersHeader+8+peersRecord*uint64(le.Uint32(b[8:])) {
		return nil, &CorruptError{path, "length does not match the number of nodes"}
	}
	known := map[uint64]Identity{}
	for r := b[peersHeader : len(b)-8]; len(r) > 0; r = r[peersRecord:] {
		known[le.Uint64(r)] = Identity{Directory: [16]byte(r[8:]), Starts: le.Uint64(r[24:]), Run: le.Uint64(r[32:])}
	}
	return known, nil
}

// Admit decides whether a node presents the directory that is known of it, or a newer start of it, and remembers that durably. One
// that says that it is suspect may present a new directory, but not one that was replaced: the suspicion of a restored copy predates
// what the node has done since. ErrOutdated: the node lost what it once had, and does not know it.
func (p *Peers) Admit(node uint64, id Identity, suspect bool) error {
	if node == 0 || node == p.self {
		return fmt.Errorf("nodedir: invalid peer node ID %d", node)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	before, seen := p.known[node]
	switch {
	case !seen:
	case id.Directory != before.Directory:
		if !suspect || p.wasReplaced(node, id.Directory) {
			return fmt.Errorf("%w: directory ID is %x, expected %x", ErrOutdated, id.Directory, before.Directory)
		}
	case id.Starts < before.Starts:
		return fmt.Errorf("%w: start count is %d, but %d was already seen", ErrOldCopy, id.Starts, before.Starts)
	case id.Starts == before.Starts && id.Run != before.Run:
		return fmt.Errorf("%w: start count %d was already used by another process", ErrOldCopy, id.Starts)
	case id.Starts == before.Starts:
		return nil
	}
	known := maps.Clone(p.known)
	if seen && id.Directory != before.Directory {
		for age := range uint64(formerDirectories) {
			if former, ok := p.known[formerKey(node, age)]; ok {
				known[formerKey(node, age+1)] = former
			}
		}
	}
	known[node] = Identity{Directory: id.Directory, Starts: id.Starts, Run: id.Run}
	if err := vfs.ReplaceFile(p.fs, p.path, encodePeers(known)); err != nil {
		return fmt.Errorf("nodedir: write %s: %w", peersName, err)
	}
	p.known = known
	return nil
}

// wasReplaced reports whether a node has used a directory before its current one. It requires p.mu to be held.
func (p *Peers) wasReplaced(node uint64, directory [16]byte) bool {
	for age := range uint64(formerDirectories) {
		if former, ok := p.known[formerKey(node, age+1)]; ok && former.Directory == directory {
			return true
		}
	}
	return false
}
