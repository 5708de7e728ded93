package server

import (
	"crypto/rand"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
)

// quicResetKeyFile is in the runtime directory. It may be deleted at any time.
const quicResetKeyFile = "quic_reset.key"

// quicResetKey returns the key for QUIC's stateless resets, which has to outlive the process. It is created on first use. A key that cannot
// be stored, as on a full disk, does not stop the node.
func (s *Server) quicResetKey() *carrier.ResetKey {
	key := new(carrier.ResetKey)
	name := filepath.Join(s.cfg.RuntimePath(), quicResetKeyFile)
	if stored, err := vfs.ReadFile(s.fs, name, int64(len(key))); err == nil && copy(key[:], stored) == len(key) {
		return key
	}
	_, _ = rand.Read(key[:]) // never fails
	_, err := vfs.MakeDirs(s.fs, filepath.Dir(name))
	if err == nil {
		err = vfs.ReplaceFile(s.fs, name, key[:])
	}
	if err != nil {
		s.log.Warn("cannot store the QUIC stateless reset key: after a crash, QUIC clients will wait for their idle timeout", "error", err)
	}
	return key
}
