package simulation

import (
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// killAll keeps nodes down until release is called.
func killAll(nodes []*node) (release func()) {
	var releases []func()
	for _, n := range nodes {
		releases = append(releases, n.kill())
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}
}

// stopMajority leaves at most one node, which may be the only one that does not vote on the metadata.
func stopMajority(s *scene) {
	nodes := s.members()
	if len(nodes) > 1 {
		nodes = without(nodes, pick(s.rng, nodes...))
	}
	defer killAll(nodes)()
	s.diagnose(silenceLimit, func(f finding) bool { return f.kind == diagnosis.NoController })
}

func stopSoleReplica(s *scene) {
	n := s.holders[0]
	defer n.kill()()
	s.diagnose(silenceLimit, func(f finding) bool { return f.kind == diagnosis.NodeDown && f.Node == n.name })
}

// keepNodeDownAfterPowerFailure loses no data, but a topic that caches writes cannot know that. A majority runs, and yet it waits.
func keepNodeDownAfterPowerFailure(s *scene) {
	late := pick(s.rng, s.holders...)
	defer late.kill()()
	release := killAll(s.members())
	for _, n := range s.members() {
		n.withDisk(flush)
		n.reboot(func(disk *vfs.Mem) *vfs.Mem { return disk })
	}
	release()
	s.diagnose(silenceLimit, func(f finding) bool { return f.isProblem(recoveryWaitProblem + " " + late.name) })
}

// someHolders returns at least one of the topic's nodes.
func (s *scene) someHolders() []*node {
	nodes := slices.Clone(s.holders)
	s.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:1+s.rng.IntN(len(nodes))]
}

// problemOn matches a problem with these words on one of the nodes.
func problemOn(nodes []*node, words string) func(finding) bool {
	return func(f finding) bool { return f.isProblem(words) && slices.Contains(namesOf(nodes), f.Node) }
}

// keepDisksFull has another program take the free space.
func keepDisksFull(s *scene) {
	nodes := s.someHolders()
	for _, n := range nodes {
		n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(disk.Used()) })
		defer n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(0) })
	}
	s.diagnose(silenceLimit, problemOn(nodes, fullDiskProblem))
}

func keepDisksHung(s *scene) {
	nodes := s.someHolders()
	for _, n := range nodes {
		n.hadSlowDisk.Store(true)
		n.diskHangs.Add(1)
		defer n.diskHangs.Add(-1)
	}
	s.diagnose(silenceLimit, problemOn(nodes, hungDiskProblem))
}

func keepWritesFailing(s *scene) {
	nodes := s.someHolders()
	for _, n := range nodes {
		defer n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
			if op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, s.dir) {
				return 0, syscall.EIO
			}
			return 0, nil
		})()
	}
	s.diagnose(silenceLimit, problemOn(nodes, storageProblem))
	for i := 0; i < 10 && sleep(s.ctx, 300*time.Millisecond); i++ { // the finding must outlast an attempt to resume
		s.readCause(problemOn(nodes, storageProblem))
	}
}

func loseSoleReplica(s *scene) {
	n := s.holders[0]
	release := n.stop()
	n.withDisk(func(disk *vfs.Mem) { removeDurably(disk, s.dir) })
	release()
	s.recoverEmpty(wire.NamedPartition{Topic: incidentTopic})
}

func loseCoordinator(s *scene) {
	s.history.StopCoordinator()
	release := killAll(s.members())
	for _, n := range s.members() {
		n.withDisk(func(disk *vfs.Mem) { removeCoordinator(disk, incidentCoordinator) })
	}
	release()
	s.recoverEmpty(wire.NamedPartition{Topic: wire.CoordinatorTopic, Partition: incidentCoordinator})
}

// recoverEmpty expects the advice to recover a group of which no copy is left, so the command asks for --force.
func (s *scene) recoverEmpty(lost wire.NamedPartition) {
	cause := s.diagnose(silenceLimit, func(f finding) bool { return f.isAbout(lost.Topic, lost.Partition) && f.lossyCommand() != nil })
	if s.ctx.Err() != nil {
		return
	}
	_, err := s.whippet(cause.lossyCommand(), "--force")
	if err != nil {
		s.fail(model.AdviceWorks, "%v: %v", cause, err)
	}
}

func removeDurably(disk *vfs.Mem, dir string) {
	_ = disk.RemoveAll(dir) // neither fails in memory
	_ = disk.SyncDir(path.Dir(dir))
}
