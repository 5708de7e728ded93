package simulation

import (
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
)

func losePower(s *step) bool {
	nodes := []*node{s.node}
	if oneIn(s.rng, 4) {
		nodes = s.members()
	}
	nodes = slices.DeleteFunc(nodes, func(n *node) bool { return !s.history.PermitNodeDamage(n.name, model.Unflushed) })
	if len(nodes) == 0 {
		return false
	} else if len(nodes) == len(s.members()) {
		s.saw("on all nodes")
	}
	defer s.killPeers(nodes...)()
	for _, n := range nodes {
		defer s.cutPowerOf(n)()
	}
	s.last()
	return true
}

func loseDisk(s *step) bool { return s.emptyDisks(s.node) }

func loseTwoDisks(s *step) bool {
	other := s.otherNode()
	return other != nil && s.emptyDisks(s.node, other)
}

// emptyDisks gives nodes empty disks, as far as the metadata survives that.
func (s *step) emptyDisks(nodes ...*node) bool {
	nodes = slices.DeleteFunc(nodes, func(n *node) bool { return !s.history.DamageMetadata(n.name, model.Lost, false) })
	if len(nodes) == 0 {
		return false
	}
	defer s.killPeers(nodes...)()
	for _, n := range nodes {
		defer n.kill()()
		n.wipe()
	}
	s.last()
	return true
}

// restoreOldVolume copies the node's disk during a restart, and later starts the node from that copy.
func restoreOldVolume(s *step) bool {
	n := s.node
	if !s.currentSettings().clustered || !n.running() {
		return false
	}
	var old *vfs.Mem
	release := n.stop()
	n.withDisk(func(disk *vfs.Mem) { old = disk.KillClone() })
	old.SetCapacity(0)
	release()
	s.last()
	// Only peers that have met the newer volume can tell that the old one is outdated. Any other could form a quorum with it.
	met := s.awaitReady(n, 5*time.Second) == "" && len(s.reachable()) == len(s.members())
	if !met || !s.history.DamageMetadata(n.name, model.Corrupt, true) {
		return false
	}
	defer s.killPeers(n)()
	defer n.kill()()
	s.log(n.name, "gets its old volume back")
	n.damageAll(model.Lost)
	s.inflict(func() { n.reboot(func(*vfs.Mem) *vfs.Mem { return old }) })
	return true
}

// loseDirectory deletes the directory of a replica while its node is down.
func loseDirectory(s *step) bool {
	defer s.killPeers(s.node)()
	defer s.node.kill()()
	dir, p, found := s.chooseReplica()
	if !found || !s.history.TryDamage(s.node.name, model.Lost, p) {
		return false
	}
	s.log(s.node.name, "loses %s", dir)
	s.inflict(func() {
		s.node.withDisk(func(disk *vfs.Mem) {
			_ = disk.RemoveAll(dir) // it does not fail in memory
			_ = disk.SyncDir(path.Dir(dir))
		})
	})
	s.last()
	return true
}

// chooseReplica returns the target's replica of the step's partition, or else any that it has.
func (s *step) chooseReplica() (dir string, p model.Partition, found bool) {
	dirs := s.node.replicaDirs()
	names := slices.Sorted(maps.Keys(dirs))
	if len(names) == 0 {
		return "", p, false
	}
	dir = pick(s.rng, names...)
	if i := slices.IndexFunc(names, func(name string) bool { return dirs[name] == s.topic.partition(s.partition) }); i >= 0 {
		dir = names[i]
	}
	return dir, dirs[dir], true
}

// corruptFile damages one file of a replica, of the metadata or of the node itself.
func corruptFile(s *step) bool {
	n, how := s.node, pick(s.rng, "flipped bit", "flipped bit", "bad sector", "truncation")
	if how == "truncation" { // only a checkpoint reveals it, and a shutdown writes one
		if !n.reachable() {
			return false
		}
		defer n.stop()()
	} else if oneIn(s.rng, 2) {
		defer func() { n.kill()() }() // empties the caches
	}
	file := s.chooseVictim()
	if file == "" {
		return false
	}
	s.saw(how)
	s.inflict(func() { s.corrupt(file, how) })
	return true
}

// corruptLogs damages a log of the step's partition, and of about half of the target's other replicas, while it is down.
func corruptLogs(s *step) (corrupted bool) {
	n := s.node
	if !n.reachable() {
		return false
	}
	defer n.stop()() // only a checkpoint reveals a truncation, and a shutdown writes one
	dirs, how := n.replicaDirs(), pick(s.rng, "flipped bit", "bad sector", "truncation", "truncation", "truncation")
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		var logs []string
		n.withDisk(func(disk *vfs.Mem) { logs = listFiles(disk, dir) })
		logs = slices.DeleteFunc(logs, func(file string) bool { return path.Ext(file) != ".log" })
		chosen := len(logs) > 0 && (dirs[dir] == s.topic.partition(s.partition) || oneIn(s.rng, 2))
		if chosen && s.history.TryDamage(n.name, model.Corrupt, dirs[dir]) {
			s.inflict(func() { s.corrupt(pick(s.rng, logs...), how) })
			corrupted = true
		}
	}
	return corrupted
}

// corrupt damages a file of the target at a random position.
func (s *step) corrupt(file, how string) {
	n := s.node
	n.withDisk(func(disk *vfs.Mem) {
		info, err := disk.Stat(file)
		if err != nil || info.Size == 0 {
			return
		}
		at := s.rng.Int64N(info.Size)
		if how == "truncation" && path.Ext(file) == ".log" {
			limit := detectableTruncation(disk, file, info.Size)
			if limit == 0 {
				return
			}
			at %= limit
		}
		s.log(n.name, "has a %s at byte %d of %d in %s", how, at, info.Size, file)
		switch how {
		case "flipped bit":
			disk.Corrupt(file, at, 1<<s.rng.IntN(8))
		case "bad sector":
			disk.BreakSector(file, at)
		default:
			if f, err := disk.OpenFile(file, os.O_RDWR); err == nil {
				_, _, _ = f.Truncate(at), f.Datasync(), f.Close()
			}
		}
	})
}

// chooseVictim returns a file of the target that may be corrupted, and tells the model. It returns "" if there is none.
func (s *step) chooseVictim() string {
	n := s.node
	dir, p, inReplica := s.chooseReplica()
	if inReplica = inReplica && !oneIn(s.rng, 3); !inReplica {
		dir = pick(s.rng, dataDir, dataDir+"/metadata", dataDir+"/metadata")
	}
	var files []string
	n.withDisk(func(disk *vfs.Mem) {
		files = slices.DeleteFunc(listFiles(disk, dir), func(file string) bool {
			info, err := disk.Stat(file)
			return err != nil || info.Size == 0
		})
	})
	if !inReplica {
		files = slices.DeleteFunc(files, PartitionFiles.includes)
	}
	if len(files) == 0 {
		return ""
	}
	file := pick(s.rng, files...)
	if other := pick(s.rng, files...); strings.HasSuffix(other, ".log") { // logs matter most
		file = other
	}
	switch {
	case inReplica:
		if !s.history.TryDamage(n.name, model.Corrupt, p) {
			return ""
		}
	case !s.history.DamageMetadata(n.name, model.Corrupt, true):
		return ""
	case MetadataFiles.includes(file):
		s.saw("metadata")
	default: // all replicas depend on the votes and the journal
		n.damageAll(model.Corrupt)
	}
	return file
}

// failOperations makes one kind of file operation fail with EIO, once or for a while. The data stays intact, except in a failed flush.
// Nobody restarts the node afterwards: its replicas must resume by themselves.
func failOperations(s *step) bool {
	n, files := s.node, pick(s.rng, PartitionFiles, PartitionFiles, MetadataFiles, AllFiles)
	kind := pick(s.rng, vfs.OpRead, vfs.OpRead, vfs.OpRead, vfs.OpSync, vfs.OpSync, vfs.OpWrite, vfs.OpOpen, vfs.OpCreate, vfs.OpList,
		vfs.OpStat, vfs.OpRename, vfs.OpRemove, vfs.OpMkdir, vfs.OpSyncDir, vfs.OpTruncate)
	if kind == vfs.OpSync && !s.history.PermitNodeDamage(n.name, model.Unflushed) {
		kind = vfs.OpWrite
	}
	limit, failed := pick(s.rng, 1, 3, math.MaxInt, math.MaxInt), 0
	s.log(n.name, "fails %q on %s files (repeatedly: %t)", kind, files, limit > 1)
	if kind == vfs.OpSync {
		n.flushFaults.Add(1)
		defer n.flushFaults.Add(-1)
		defer s.history.Lasted(s.now())
		s.distrustPageCache()
	}
	remove := n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if op.Kind != kind || failed == limit || !files.includes(op.Name) {
			return 0, nil
		}
		failed++
		return 0, syscall.EIO
	})
	if !oneIn(s.rng, 4) { // many operations happen only during a start
		n.kill()()
	}
	s.last()
	remove()
	switch {
	case failed == 0:
		return false
	case kind == vfs.OpRead:
		s.saw("read")
	case kind == vfs.OpSync:
		s.saw("flush")
		s.distrustPageCache()
	}
	return true
}

// distrustPageCache tells the model that failing flushes may take whatever the step's node has not flushed by now.
func (s *step) distrustPageCache() {
	s.node.damageAll(model.Unflushed)
	s.inflict(func() {})
}

// failReads makes the logs of all partitions unreadable from some position on, for a while. Or one old segment also rejects its repair.
func failReads(s *step) bool {
	n, failed, readable := s.node, false, pick[int64](s.rng, 0, 512, 512, 4096)
	fails, restart := func(op vfs.Op) bool {
		return op.Kind == vfs.OpRead && op.Off+int64(op.Len) > readable && path.Ext(op.Name) == ".log" && PartitionFiles.includes(op.Name)
	}, n.kill
	if file := s.chooseInnerSegment(); file != "" && n.reachable() && oneIn(s.rng, 2) {
		fails, restart = func(op vfs.Op) bool { return op.Name == file && (op.Kind == vfs.OpRead || op.Kind == vfs.OpWrite) }, n.stop
	}
	remove := n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if !fails(op) {
			return 0, nil
		}
		failed = true
		n.unreadable.Store(op.Name, true)
		return 0, syscall.EIO
	})
	restart()() // empties the caches
	s.last()
	s.checkPrimariesKnown()
	remove()
	n.unreadable.Clear()
	return failed
}

// chooseInnerSegment returns a segment of the target that is neither the first nor the last of its log, or "".
func (s *step) chooseInnerSegment() string {
	var logs []string
	if dir, _, found := s.chooseReplica(); found {
		s.node.withDisk(func(disk *vfs.Mem) { logs = listFiles(disk, dir) })
	}
	if logs = slices.DeleteFunc(logs, func(file string) bool { return path.Ext(file) != ".log" }); len(logs) < 3 {
		return ""
	}
	return pick(s.rng, logs[1:len(logs)-1]...)
}

func fillDisk(s *step) bool {
	free := s.rng.Int64N(100 << 10)
	s.node.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(disk.Used() + free) })
	s.last()
	s.node.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(0) })
	return true
}

func slowDisk(s *step) bool {
	s.node.hadSlowDisk.Store(true)
	most := time.Millisecond + upTo(s.rng, 300*time.Millisecond)
	defer s.node.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if !delayable(op) {
			return 0, nil
		}
		return upTo(s.node.rng, most), nil
	})()
	s.last()
	return true
}
