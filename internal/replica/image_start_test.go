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
	onShard := func(step func(*Group)) {
		done := make(chan struct{})
		n.g.shard.doFor(n.g, func(g *Group) { defer close(done); step(g) })
		<-done
	}
	second := n.g.Log().Segments()[1]
	waitFor(t, "the deletion of the first segment", func() (deleted bool) {
		onShard(func(g *Group) {
			g.log.TrimBefore(0, second.BaseOffset)
			g.reap()
			deleted = g.log.FirstIndex() >= second.FirstIndex
		})
		return deleted
	})
	onShard(func(g *Group) { g.log.SetImage(g.applied.Load()+1, segment.Image{Boundary: 1, FirstIndex: 1}) })
	f.send(1, 500)
	waitFor(t, "the complete log", func() bool {
		log := n.g.Log()
		return !n.g.Damaged() && log.FirstOffset() == 0 && log.NextOffset() == f.next
	})
}
