package simulation

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// FileKind is a part of a data directory.
type FileKind string

// The kinds of files.
const (
	AllFiles         FileKind = "all"
	MetadataFiles    FileKind = "metadata"
	PartitionFiles   FileKind = "partition"
	NewReplicaFiles  FileKind = "new replica" // of a replica that a move has added
	CoordinatorFiles FileKind = "coordinator"
	MarkFiles        FileKind = "marks"  // the table with the caching marks, and its directory
	Objects          FileKind = "object" // in the object store; an upload counts when it ends
)

func (k FileKind) includes(file string) bool {
	switch _, replica, inPartition := strings.Cut(file, "/partitions/"); k {
	case MetadataFiles:
		return strings.HasPrefix(file, dataDir+"/metadata")
	case CoordinatorFiles:
		return strings.HasPrefix(file, dataDir+"/coordinators/")
	case MarkFiles:
		return file == dataDir || strings.HasPrefix(file, dataDir+"/suspects.meta")
	case Objects:
		return file == string(Objects)
	case PartitionFiles:
		return inPartition
	case NewReplicaFiles:
		replica, _, _ = strings.Cut(replica, "/")
		return strings.Count(replica, "-") == 2
	default:
		return true
	}
}

// diskFault decides the delay and the error of a file operation. It is called with node.mu held.
type diskFault func(vfs.Op) (time.Duration, error)

// addDiskFault applies a fault to all of the node's processes until remove is called.
func (n *node) addDiskFault(f diskFault) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.diskFaults = append(n.diskFaults, &f)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.diskFaults = without(n.diskFaults, &f)
	}
}

// interceptDisk runs before each file operation of a process.
func (p *process) interceptDisk(op vfs.Op) (err error) {
	n := p.node
	if op.Kind.Changes() && n.index < maxNodes {
		n.w.fireTriggers(n, op)
	}
	var delay time.Duration
	n.mu.Lock()
	if op.Kind == vfs.OpList && path.Base(path.Dir(op.Name)) == "partitions" {
		delay = upTo(n.rng, 10*time.Millisecond) // so that requests meet partitions that are still starting
	}
	if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, dataDir+"/runtime") {
		delay = upTo(n.rng, 50*time.Millisecond) // so that peers meet a node that is still starting
	}
	for _, fault := range n.diskFaults {
		d, e := (*fault)(op)
		if delay += d; e != nil {
			err = e
		}
	}
	n.mu.Unlock()
	p.awaitDisk(op)
	if time.Sleep(delay); err == nil && n.index < maxNodes && !p.Dead() {
		n.watchDisposal(op)
		p.watchWipe(op)
	}
	return err
}

// withDisk gives f the node's disk. f must not wait.
func (n *node) withDisk(f func(*vfs.Mem)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n.disk)
}

// reboot gives a node that is held down another disk.
func (n *node) reboot(replace func(*vfs.Mem) *vfs.Mem) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk = replace(n.disk)
	n.crashes.Add(1) // the disk may be the copy of a running node
	n.boots++
}

// flush makes everything on the disk durable.
func flush(disk *vfs.Mem) {
	volume, _ := disk.OpenVolume(dataDir) // neither fails in memory
	_ = volume.Sync()
}

// listFiles returns the files below a directory.
func listFiles(disk *vfs.Mem, dir string) (files []string) {
	entries, _ := disk.List(dir)
	for _, e := range entries {
		name := path.Join(dir, e.Name)
		if e.Dir {
			files = append(files, listFiles(disk, name)...)
		} else {
			files = append(files, name)
		}
	}
	return files
}

// detectableTruncation returns the size below which a node can tell that a segment has been truncated. The end of a log that no checkpoint
// covers looks like a torn write, and a node that stops before its replicas have started writes no checkpoint.
func detectableTruncation(disk *vfs.Mem, file string, size int64) (limit int64) {
	dir := path.Dir(path.Dir(file))
	checkpoint, current := newestCheckpoint(disk, dir), ""
	_ = segment.Dump(disk, dir, func(item segment.DumpItem) error { // what it cannot read is corrupt anyway
		switch item := item.(type) {
		case *segment.DumpSegment:
			if current == file {
				limit = size // the next segment's header reveals it
			}
			current = path.Join(dir, item.File)
		case *segment.DumpRecord:
			if current == file && item.Index <= checkpoint {
				limit = item.Position + item.Bytes
			}
		}
		return nil
	})
	return limit
}

// newestCheckpoint returns the index of the newest checkpoint in a group's directory, or 0.
func newestCheckpoint(disk *vfs.Mem, dir string) (newest uint64) {
	entries, _ := disk.List(dir)
	for _, e := range entries {
		var index uint64
		if _, err := fmt.Sscanf(e.Name, "state-%d", &index); err == nil && e.Name == segment.CheckpointName(index) {
			newest = max(newest, index)
		}
	}
	return newest
}

// replicaDirs returns the directories of the plan's partitions on the node's disk.
func (n *node) replicaDirs() map[string]model.Partition {
	dirs := map[string]model.Partition{}
	n.withDisk(func(disk *vfs.Mem) {
		for _, t := range n.w.allTopics() {
			parent := fmt.Sprintf("%s/streams/%d/topics/%d/partitions", dataDir, t.streamID, t.id)
			entries, _ := disk.List(parent)
			for _, e := range entries {
				var id uint32
				_, superseded := n.superseded.Load(path.Join(parent, e.Name))
				if _, err := fmt.Sscanf(e.Name, "%d-", &id); err == nil && !superseded {
					dirs[path.Join(parent, e.Name)] = t.partition(id)
				}
			}
		}
	})
	return dirs
}

// copies returns the partitions of which the node has a copy, or may be about to get the first.
func (n *node) copies() []model.Partition {
	held := partitionsOf(n.w.ownTopics())
	for _, t := range n.w.topics { // a partition is counted only once its creation has been acknowledged
		held = append(held, t.partition(t.partitions.Load()))
	}
	held = slices.DeleteFunc(held, func(p model.Partition) bool { return !n.w.history.Resetting(p) })
	for _, p := range n.w.mirrorPartitions() {
		if n.w.view.Load().primaries[p] == "" {
			held = append(held, p)
		}
	}
	for _, p := range n.replicaDirs() {
		held = append(held, p)
	}
	return held
}

// damageAll tells the model about damage to everything on the node.
func (n *node) damageAll(d model.Damage) {
	n.w.history.Damage(n.name, d, append(n.copies(), model.Coordinators)...)
}

// wipe gives a node that is held down an empty disk.
func (n *node) wipe() {
	n.w.log(n.name, "gets an empty disk")
	n.damageAll(model.Lost)
	n.inflict(func() { n.reboot(func(*vfs.Mem) *vfs.Mem { return n.w.newDisk() }) })
}
