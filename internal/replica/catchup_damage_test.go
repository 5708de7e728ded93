package replica

import (
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// stagedFiles returns a file of each kind in the staging directory of a snapshot.
func stagedFiles(fs vfs.FS, dir string) map[string]string {
	index, _ := strconv.ParseUint(strings.TrimPrefix(filepath.Base(dir), incomingPrefix), 10, 64)
	generation := filepath.Join(dir, "0")
	segments, _ := fs.List(generation) // without one, the test finds no file to damage
	files := map[string]string{"manifest": filepath.Join(dir, manifestName), "checkpoint": filepath.Join(dir, segment.CheckpointName(index))}
	for _, entry := range segments {
		files["segment"] = filepath.Join(generation, entry.Name)
	}
	return files
}

// A download verifies what it receives, so only damage after that reaches the installation.
func TestSnapshotThatIsDamagedBeforeItsInstallation(t *testing.T) {
	const position = 40
	for name, damage := range map[string]func(*vfs.Mem, string) bool{
		"corrupt":    func(disk *vfs.Mem, file string) bool { return disk.Corrupt(file, position, 1) },
		"unreadable": func(disk *vfs.Mem, file string) bool { return disk.BreakSector(file, position) },
		"missing":    func(disk *vfs.Mem, file string) bool { return disk.Remove(file) == nil },
	} {
		for _, kind := range []string{"manifest", "checkpoint", "segment"} {
			runInVirtualTime(t, name+" "+kind, func(t *testing.T) {
				var damaged atomic.Bool
				c, _ := tunedCopyCluster(t, 3, withData(16<<10, 100), func(cfg *Config) {
					disk := cfg.FS.(*vfs.Mem)
					cfg.FS = vfs.NewFaulty(disk, func(op vfs.Op) error {
						if op.Kind == vfs.OpRename && strings.HasPrefix(filepath.Base(op.Name), incomingPrefix) && !damaged.Load() {
							damaged.Store(damage(disk, stagedFiles(disk, op.Name)[kind]))
						}
						return nil
					})
				})
				f := &filler{t: t, c: c}
				leader := c.leader()
				f.send(20, 100)
				follower := c.others(leader)[0]
				c.kill(follower)
				behind := follower.g.log.LastIndex()
				f.send(400, 500)
				f.trimmed(behind)
				c.start(follower)
				waitFor(t, "the damage", damaged.Load)
				c.waitEqual(upTo(f.next))
				waitFor(t, "the end of the suspicion", func() bool { return !follower.g.Suspect() })

				c.kill(leader) // the quorum needs the follower now
				f.send(10, 100)
				c.start(leader)
				c.waitEqual(upTo(f.next))
			})
		}
	}
}
