package server

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// adviseOnDamage adds the remedy to the error of a start that has met a corrupt or unreadable file. No restart repairs that.
func (s *Server) adviseOnDamage(err error) error {
	var corrupt *nodedir.CorruptError
	if !errors.As(err, &corrupt) && !vfs.IsUnreadable(err) {
		return err
	}
	remedy := "restore a backup as docs/operations/backup.md describes"
	if s.cfg.Cluster.Enabled {
		remedy = "replace the node as docs/operations/scale.md#replace-a-node describes, which loses the partitions that have no other replica"
	}
	first := "check the disk"
	if vfs.IsUnreadable(err) { // after a failed flush, ext4 fails reads of what it could not write until it is mounted again
		first = "check the disk, and mount the volume again or reboot"
	}
	return fmt.Errorf("%w: %s; if the error lasts, keep a copy of the data directory, and %s", err, first, remedy)
}
