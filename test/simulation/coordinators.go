package simulation

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// damageCoordinator corrupts a record in the only copy of a coordinator, or deletes all its copies, during a crash. That excuses nothing:
// the coordinator must stop, and only the operator's remedy may lose its state.
func damageCoordinator(s *step) bool {
	if s.awaitView(5*time.Second, s.obstacle) != "" || !s.history.CoordinatorsIntact() || !s.crashAndDamageCoordinator() {
		return false
	}
	s.last()
	s.recoverCoordinators() // if it is too early for that, the recovery phase does it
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
		n.withDisk(func(disk *vfs.Mem) {
			for _, dir := range coordinatorDirs(disk) {
				if dir.coordinator == victim.coordinator {
					_, _ = disk.RemoveAll(dir.path), disk.SyncDir(path.Dir(dir.path)) // neither fails in memory
				}
			}
		})
	}
	return true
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

// recoverOfflineCoordinators follows the advice for coordinators that stay offline, if the model allows them to fail. A replica whose log
// is unreadable may have the last copy, so the recovery election of the others waits for it. It reports whether it has recovered any.
func (w *world) recoverOfflineCoordinators() (recovered bool) {
	if !w.history.MayFail(model.Coordinators) || w.history.Intact(model.Coordinators.Topic) {
		return false
	}
	for _, p := range w.health().Offline {
		if p.Topic == wire.CoordinatorTopic && w.recoverCoordinator(p.Partition) {
			recovered = true
		}
	}
	return recovered
}

// recoverCoordinators applies the remedy to the coordinators that the cluster reports as stopped, if the model allows them to fail. It
// reports whether there were any.
func (w *world) recoverCoordinators() (found bool) {
	if !w.history.MayFail(model.Coordinators) {
		return false
	}
	stopped := map[uint32]bool{}
	for _, f := range w.health().Findings {
		var id uint32
		_, err := fmt.Sscanf(f.Problem, "coordinator %d of Kafka groups and transactions has stopped", &id)
		if err == nil {
			stopped[id] = true
		}
	}
	for id := range stopped {
		found = w.recoverCoordinator(id) || found
	}
	return found
}

func (w *world) recoverCoordinator(id uint32) bool {
	w.history.AcceptCoordinatorLoss()
	err := w.operate(fmt.Sprint("recover coordinator ", id), func(ctx context.Context, c *client.Client) error {
		_, err := c.RecoverPartition(ctx, "kafka", wire.CoordinatorTopic, id, client.RecoverOptions{Force: true})
		return err
	})
	return err == nil
}
