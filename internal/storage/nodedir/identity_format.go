package nodedir

import (
	"fmt"

	"github.com/zeebo/xxh3"
)

// node.meta says whose directory this is and how the last run ended. It is replaced as a whole (temporary file, flush, rename, flush of the
// directory) at each start, and twice in a graceful shutdown.
//
//	  0   8  magic "WPNODE\0\1" (last byte = format version; 2 while the journal may need a replay)
//	  8  16  directory id, random, generated when the directory was created
//	 24  16  cluster id
//	 40   8  node id
//	 48   8  start counter
//	 56   1  state of the last run (runState)
//	 57   1  length of the cache id
//	 58  62  cache id (mount id, "/", boot id) under which a start was last complete, zero padded
//	120   8  XXH3-64 of bytes 0..119
const (
	nodeMetaMagic = 0x01_00_45_44_4f_4e_50_57 // "WPNODE\0\1" read little-endian
	// journaledVersion has the same layout. Releases that would ignore the journal refuse it.
	journaledVersion = 2
	nodeMetaLen      = 128
	maxBootID        = 62
)

// runState says what a run may have left unflushed. A release reads each value that it does not know as runUnmarked.
type runState uint8

const (
	runUnmarked runState = iota // acknowledged writes of any group but the metadata; 0.7.0 and earlier run in this state
	runClosed                   // nothing
	runFlushed                  // only writes that were not acknowledged; see Dir.MarkFlushed
	runActive                   // acknowledged writes of the groups with the caching mark
)

type nodeMeta struct {
	directory [16]byte
	cluster   [16]byte
	node      uint64
	starts    uint64
	state     runState
	journaled bool
	boot      string
}

func (m *nodeMeta) encode() []byte {
	b := make([]byte, nodeMetaLen)
	le.PutUint64(b, nodeMetaMagic)
	if m.journaled {
		b[7] = journaledVersion
	}
	copy(b[8:], m.directory[:])
	copy(b[24:], m.cluster[:])
	le.PutUint64(b[40:], m.node)
	le.PutUint64(b[48:], m.starts)
	b[56] = byte(m.state)
	boot := m.boot
	if len(boot) > maxBootID {
		boot = boot[:maxBootID]
	}
	b[57] = byte(len(boot))
	copy(b[58:], boot)
	le.PutUint64(b[120:], xxh3.Hash(b[:120]))
	return b
}

func decodeNodeMeta(path string, b []byte) (nodeMeta, error) {
	var m nodeMeta
	magic := uint64(nodeMetaMagic)
	if m.journaled = len(b) > 7 && b[7] >= journaledVersion; m.journaled {
		magic = magic<<8>>8 | journaledVersion<<56
	}
	if err := CheckMagic(path, b, magic); err != nil {
		return m, err
	}
	switch {
	case len(b) != nodeMetaLen:
		return m, &CorruptError{path, fmt.Sprintf("%d bytes, want %d", len(b), nodeMetaLen)}
	case le.Uint64(b[120:]) != xxh3.Hash(b[:120]):
		return m, &CorruptError{path, "checksum mismatch"}
	case b[57] > maxBootID:
		return m, &CorruptError{path, "invalid boot ID length"}
	}
	copy(m.directory[:], b[8:])
	copy(m.cluster[:], b[24:])
	m.node = le.Uint64(b[40:])
	m.starts = le.Uint64(b[48:])
	m.state = runState(b[56])
	m.boot = string(b[58 : 58+int(b[57])])
	return m, nil
}
