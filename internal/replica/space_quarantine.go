package replica

import (
	"path/filepath"

	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Quarantined files are kept for the operator. On a full disk, a deletion of messages applies to them too: otherwise it would free
// nothing, and the replica could not resynchronize.

// logStart is the position before which a group has deleted all messages.
type logStart struct{ generation, offset uint64 }

// trimQuarantineToLog applies this replica's own log start, unless that comes from lost files.
func (g *Group) trimQuarantineToLog() {
	if g.host.dir.Space.Full() && g.logStartIsIntact() {
		extent := g.log.Extent()
		g.trimQuarantine(logStart{extent.Generation, extent.FirstOffset})
	}
}

// trimQuarantine deletes the quarantined segments before a log start if the disk is full. It does I/O only when the start has advanced.
func (g *Group) trimQuarantine(start logStart) {
	done := g.space.quarantineStart
	advanced := start.generation > done.generation || start.generation == done.generation && start.offset > done.offset
	if !advanced || !g.host.dir.Space.Full() || g.space.trimming.Swap(true) {
		return
	}
	g.space.quarantineStart = start
	g.host.background(func() {
		defer g.space.trimming.Store(false)
		dir := filepath.Join(g.cfg.Dir, snapshot.QuarantineName)
		if deleted, err := segment.List(g.host.cfg.FS, dir).DeleteBefore(start.generation, start.offset); err != nil {
			g.logger().Warn("failed to delete quarantined segments", "dir", dir, "error", err)
		} else if deleted > 0 {
			g.logger().Warn("disk is full; deleted quarantined segments before the log start", "dir", dir, "segments", deleted)
		}
	})
}
