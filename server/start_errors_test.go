package server

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

func TestDamagedDataDirectoryNamesItsRemedy(t *testing.T) {
	t.Parallel()
	corrupt := fmt.Errorf("open: %w", &nodedir.CorruptError{Path: "/data/peers.meta", Reason: "checksum mismatch"})
	unreadable := &fs.PathError{Op: "read", Path: "/data/votes.log", Err: syscall.EIO}
	for clustered, remedy := range map[bool]string{true: "replace the node", false: "restore a backup"} {
		s := &Server{cfg: &Config{}}
		s.cfg.Cluster.Enabled = clustered
		for cause, damaged := range map[error]bool{corrupt: true, unreadable: true, syscall.ENOSPC: false} {
			got := s.adviseOnDamage(cause)
			if !errors.Is(got, cause) || strings.Contains(got.Error(), remedy) != damaged {
				t.Errorf("in a cluster: %t: got %q for %q", clustered, got, cause)
			}
			if strings.Contains(got.Error(), "mount the volume again") != errors.Is(cause, syscall.EIO) {
				t.Errorf("only a read error may end with a new mount: got %q", got)
			}
		}
	}
}
