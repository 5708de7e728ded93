package nodedir

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/storage/record"
)

var le = binary.LittleEndian

var (
	// ErrLocked says that another process uses the directory.
	ErrLocked = errors.New("the data directory is in use by another process")

	// ErrOutdated says that a node presents a directory that is not the newest that was seen of it: it was emptied, or an
	// older copy was put back. The node must hear of it (Dir.Renew) and may come back as suspect.
	ErrOutdated = errors.New("nodedir: the node's data directory is outdated")

	// ErrOldCopy is ErrOutdated for an earlier state of the directory that is known of the node.
	ErrOldCopy = fmt.Errorf("%w", ErrOutdated)
)

// IdentityError says that the directory belongs to another node or cluster than the configuration names.
type IdentityError struct {
	What      string // "cluster" or "node"
	Directory string
	Found     string
	Want      string
}

func (e *IdentityError) Error() string {
	return fmt.Sprintf("nodedir: data directory %s belongs to %s %s, but the configuration specifies %s", e.Directory, e.What, e.Found, e.Want)
}

// CorruptError says that a file cannot be trusted. With one about its terms and votes, or its identity, the node must not start:
// it could vote twice.
type CorruptError struct {
	Path   string
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("nodedir: %s is corrupt: %s", e.Path, e.Reason)
}

// CheckMagic checks the first eight bytes of a file, of which the last is the format version. It returns nil if this build can read the
// file.
func CheckMagic(path string, b []byte, magic uint64) error {
	const versionShift = 56
	switch known := uint8(magic >> versionShift); {
	case len(b) < 8:
		return &CorruptError{path, fmt.Sprintf("%d bytes", len(b))}
	case le.Uint64(b) == magic:
		return nil
	case le.Uint64(b)<<8 == magic<<8:
		return &record.VersionError{File: path, Version: b[7], Known: known}
	}
	return &CorruptError{path, fmt.Sprintf("unknown format %x", b[:8])}
}

// checkWhole looks at a file that is replaced as a whole: magic, the rest of a header, the content, and XXH3-64 of everything before.
func checkWhole(path string, b []byte, magic uint64, header int) error {
	if err := CheckMagic(path, b, magic); err != nil {
		return err
	}
	switch {
	case len(b) < header+8:
		return &CorruptError{path, fmt.Sprintf("%d bytes", len(b))}
	case le.Uint64(b[len(b)-8:]) != xxh3.Hash(b[:len(b)-8]):
		return &CorruptError{path, "checksum mismatch"}
	}
	return nil
}
