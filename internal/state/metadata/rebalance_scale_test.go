package metadata

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/wire"
)

// complete hands over one partition.
func (g *Group) complete(partition uint32, created uint64) *Group {
	return g.handOver([]HandOver{{Partition: partition, Created: created}})
}

func pendingHandOvers(g *Group) (list []HandOver) {
	for _, m := range g.Members {
		if m == nil {
			continue
		}
		for _, v := range m.Revocations {
			list = append(list, HandOver{Group: g.ID, Partition: v.Partition, Created: v.Created})
		}
	}
	return list
}

// exerciseGroup takes a group through every kind of change, most of them with revocations pending.
func exerciseGroup(t testing.TB, partitions, members int) {
	g, index := new(Group), uint64(0)
	check := func(step string) {
		if fault := g.fault(partitions); fault != "" {
			t.Fatalf("after %s: %s", step, fault)
		}
	}
	for range members {
		index++
		g = g.join(wire.U128{Lo: index}, partitions, index, index)
	}
	check("the joins")
	g = g.leave(uint32(members - 1))
	g, partitions = g.resize(partitions, partitions/2, index+1, index+1), partitions/2
	check("deleting partitions")
	g = g.handOver(pendingHandOvers(g))
	check("the hand-over")
	if n := len(pendingHandOvers(g)); n > 0 {
		t.Fatalf("%d revocations are left", n)
	}
	for id := range members - 2 {
		g = g.leave(uint32(id))
	}
	if got := len(g.Members[members-2].Pollable()); got != partitions {
		t.Fatalf("the last member polls %d of %d partitions", got, partitions)
	}
}

// At these sizes a rebalance that searches the revocations for each partition runs for hours.
func TestRebalanceOfLargeGroups(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	exerciseGroup(t, 100_000, 4)
	exerciseGroup(t, 1000, 1000)
}

// One entry hands over all partitions that are ready, and copies the group once for them.
func TestHandOverCopiesGroupOnce(t *testing.T) {
	const partitions = 2000
	g := new(Group).join(wire.U128{Lo: 1}, partitions, 1, 1).join(wire.U128{Lo: 2}, partitions, 2, 2)
	var start change
	start.catalog = *newCatalog()
	seed := start.catalog.streamNames.seed
	start.putStream((&Stream{topicNames: newIndex[Topic](seed)}).with(&Topic{groups: []*Group{g}, groupNames: newIndex[Group](seed)}))
	list := HandedOver(pendingHandOvers(g))
	var c change
	allocs := testalloc.PerRun(t, 1, func() {
		c = start
		list.apply(&c)
	})
	got := c.catalog.Group(wire.ID(0), wire.ID(0), wire.ID(0))
	if n := len(got.Members[1].Partitions); n != partitions/2 || got.Generation != g.Generation+partitions/2 || allocs > 200 {
		t.Errorf("%d partitions handed over with %v allocations, generation %d", n, allocs, got.Generation)
	}
}

func BenchmarkRebalance(b *testing.B) {
	for _, size := range [][2]int{{1000, 4}, {10_000, 4}, {1000, 100}, {1000, 1000}, {10_000, 1000}} {
		b.Run(fmt.Sprintf("partitions=%d/members=%d", size[0], size[1]), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				exerciseGroup(b, size[0], size[1])
			}
		})
	}
}
