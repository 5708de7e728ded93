package replica

import (
	"testing"

	"github.com/whippetmq/whippet/internal/storage/segment"
)

// A follower that made space for a snapshot, and then caught up with entries instead, may have deleted a part of the new image.
func TestFollowerWithoutTheStartOfItsImageResynchronizes(t *testing.T) {
	inVirtualTime(t, testFollowerWithoutTheStartOfItsImageResynchronizes)
}

func testFollowerWithoutTheStartOfItsImageResynchronizes(t *testing.T) {
	_, f, n := filledCluster(t, 50, 1000)
	deleteFirstSegment(t, n)
	n.onShard(func(g *Group) { g.log.SetImage(g.applied.Load()+1, segment.Image{Boundary: 1, FirstIndex: 1}) })
	f.send(1, 500)
	awaitCompleteLog(t, n, f.next)
}

// The log knows its image only once the machine is restored, so it looks complete when it is reopened.
func TestReplicaWithoutTheStartOfItsImageStandsIn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d, f, n := filledCluster(t, 50, 1000)
		deleteFirstSegment(t, n)
		for _, m := range d.nodes {
			closeHost(t, m.h)
		}
		mode := d.mode
		d.mode = func(gc *GroupConfig) {
			mode(gc)
			gc.Machine.(*dataMachine).image = segment.Image{Boundary: 1, FirstIndex: 1}
		}
		d.boot(n)
		d.boot(d.others(n)[0])
		awaitCompleteLog(t, n, f.next)
	})
}

func (n *member) onShard(step func(*Group)) {
	done := make(chan struct{})
	n.g.shard.doFor(n.g, func(g *Group) { defer close(done); step(g) })
	<-done
}

// deleteFirstSegment does what a follower does to make space.
func deleteFirstSegment(t *testing.T, n *member) {
	second := n.g.Log().Segments()[1]
	waitFor(t, "the deletion of the first segment", func() (deleted bool) {
		n.onShard(func(g *Group) {
			g.log.TrimBefore(0, second.BaseOffset)
			g.reap()
			deleted = g.log.FirstIndex() >= second.FirstIndex
		})
		return deleted
	})
}

func awaitCompleteLog(t *testing.T, n *member, next uint64) {
	waitFor(t, "the complete log", func() bool {
		log := n.g.Log()
		return !n.g.Damaged() && log.FirstOffset() == 0 && log.NextOffset() == next
	})
}
