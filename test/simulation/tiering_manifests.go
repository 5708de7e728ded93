package simulation

import (
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/test/simulation/model"
)

func groupOf(replicaDir string) group.ID {
	var id uint32
	var created uint64
	_, _ = fmt.Sscanf(path.Base(replicaDir), "%d-%d", &id, &created) // nodes create no other names
	return group.Partition(created, id)
}

// storedManifest is the manifest in the newest checkpoint of a replica.
type storedManifest struct {
	partition.Manifest

	node  string
	group group.ID
}

// storedManifests reads a partition's manifests from all disks, including those of snapshots that are being installed.
func (w *world) storedManifests(p model.Partition) iter.Seq[storedManifest] {
	return func(yield func(storedManifest) bool) {
		for _, n := range w.members() {
			var disk *vfs.Mem
			n.withDisk(func(d *vfs.Mem) { disk = d })
			dirs := n.replicaDirs()
			maps.DeleteFunc(dirs, func(_ string, held model.Partition) bool { return held != p })
			for dir := range dirs {
				m, machine := storedManifest{node: n.name, group: groupOf(dir)}, partition.New(partition.Config{})
				state, err := replica.LoadState(segment.List(disk, dir+committedSnapshot), m.group)
				if err != nil {
					state, err = replica.LoadState(segment.List(disk, dir), m.group)
				}
				if err == nil && machine.Restore(nil, state, 0) == nil && machine.Manifest() != nil {
					m.Manifest = *machine.Manifest()
				}
				if !yield(m) {
					return
				}
			}
		}
	}
}

// dropUploaded removes the offsets that have a copy in the store. An object is a copy only if a checkpoint names it.
func (w *world) dropUploaded(offsets map[uint64]bool, p model.Partition) {
	if w.bucket == nil || len(offsets) == 0 {
		return
	}
	for m := range w.storedManifests(p) {
		maps.DeleteFunc(offsets, func(offset uint64, _ bool) bool {
			at := slices.IndexFunc(m.Objects, func(o tier.Object) bool { return o.Base <= offset && offset < o.Next })
			return at >= 0 && w.bucket.holds(w.bucket.nameOf(m.Name(m.group, m.Objects[at])))
		})
		if len(offsets) == 0 {
			w.rec.saw(segmentOffloaded)
			return
		}
	}
}
