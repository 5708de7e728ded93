package server

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// adviseOnDamage adds the remedy to the error of a start that has met a corrupt or unreadable file. No restart repairs that.
func (s *Server) adviseOnDamage(err error) error {
	var corrupt *nodedir.CorruptError
	if !errors.As(err, &corrupt) && !errors.Is(err, syscall.EIO) {
		return err
	}
	remedy := "restore a backup as docs/operations/backup.md describes"
	if s.cfg.Cluster.Enabled {
		remedy = "replace the node as docs/operations/scale.md#replace-a-node describes, which loses the partitions that have no other replica"
	}
	return fmt.Errorf("%w: check the disk; if the error lasts, keep a copy of the data directory, and %s", err, remedy)
}
