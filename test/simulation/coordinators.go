package simulation

import (
	"fmt"
	"path"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// damageCoordinator corrupts a record in the only copy of a coordinator, or deletes all its copies, during a crash. That excuses nothing:
// the coordinator must stop, and only the operator's remedy may lose its state.
func damageCoordinator(s *step) bool {
	if s.awaitView(5*time.Second, s.obstacle) != "" || !s.crashAndDamageCoordinator() {
		return false
	}
	s.last()
	s.recoverStoppedCoordinators() // if it is too early for that, the recovery phase does it
	return true
}

func (s *step) crashAndDamageCoordinator() bool {
	nodes := s.members()
	for _, n := range nodes {
		defer n.kill()()
	}
	var records []coordinatorRecord
	s.node.withDisk(func(disk *vfs.Mem) { records = replayedCoordinatorRecords(disk) })
	if len(records) == 0 {
		return false
	}
	victim := pick(s.rng, records...)
	s.history.StopCoordinator()
	if len(nodes) == 1 && !oneIn(s.rng, 3) {
		s.saw("corrupt record")
		s.corruptRecord(victim.storedRecord)
		return true
	}
	s.saw("missing")
	s.log("step", "all nodes lose coordinator %d", victim.coordinator)
	for _, n := range nodes {
		n.withDisk(func(disk *vfs.Mem) { removeCoordinator(disk, victim.coordinator) })
	}
	return true
}

func removeCoordinator(disk *vfs.Mem, id uint32) {
	for _, dir := range coordinatorDirs(disk) {
		if dir.coordinator == id {
			removeDurably(disk, dir.path)
		}
	}
}

type coordinatorDir struct {
	coordinator uint32
	path        string
}

func coordinatorDirs(disk *vfs.Mem) (dirs []coordinatorDir) {
	const parent = dataDir + "/coordinators"
	entries, _ := disk.List(parent)
	for _, e := range entries {
		dir := coordinatorDir{path: path.Join(parent, e.Name)}
		if _, err := fmt.Sscanf(e.Name, "%d-", &dir.coordinator); err == nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

type coordinatorRecord struct {
	storedRecord

	coordinator uint32
}

// replayedCoordinatorRecords returns the records of clients that no checkpoint covers.
func replayedCoordinatorRecords(disk *vfs.Mem) (records []coordinatorRecord) {
	for _, dir := range coordinatorDirs(disk) {
		for _, r := range replayedRecords(disk, dir.path) {
			if r.Kind == "coordinator" || r.Kind == "coordinator-flushed" {
				records = append(records, coordinatorRecord{r, dir.coordinator})
			}
		}
	}
	return records
}
