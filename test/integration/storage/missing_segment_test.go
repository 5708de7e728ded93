package storage

import (
	"path"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// restartForLeader restarts nodes, so that nothing is cached or open, and returns the one that leads then.
func (a *archive) restartForLeader(start func(int), nodes ...int) int {
	for _, i := range nodes {
		a.Stop(i)
	}
	for _, i := range nodes {
		start(i)
	}
	a.Await("a leader", func() bool { return a.replica(nodes[0]) != nil && a.replica(nodes[0]).Status().Leader != 0 })
	return int(a.replica(nodes[0]).Status().Leader)
}

func TestReaderRepairsAMissingSegment(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(3)
		leader := a.restartForLeader(start, 2, 3)
		g := a.replica(leader)
		segments := g.Log().Segments()
		intact := remember(a.Fleet, leader, segments[1].File)
		a.must(a.Disks[leader].RemoveAll(path.Dir(segments[1].File)))
		if a.expectFrom(leader, 0); !intact() || !g.Status().Ready {
			t.Error("the leader has not restored the segment")
		}
		term := g.Status().Term
		if g.Repair(t.Context(), &record.CorruptionError{File: segments[len(segments)-1].File}) == nil {
			t.Fatal("the active segment is missing, but counts as repaired")
		}
		a.Await("the transfer", func() bool { return g.Status().Term > term })
	})
}

func TestReplicationRepairsAMissingSegment(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 1, 2, 3)
		a.write(1)
		a.Stop(3)
		a.write(3)
		leader := a.restartForLeader(start, 1, 2)
		file := a.replica(leader).Log().Segments()[2].File
		intact := remember(a.Fleet, leader, file)
		a.must(a.Disks[leader].Remove(file))
		start(3)
		last := a.replica(leader).Status().LastIndex
		a.Await("the repair", func() bool { return intact() && a.replica(3) != nil && a.replica(3).Status().Applied >= last })
	})
}
