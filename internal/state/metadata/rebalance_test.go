package metadata

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/wire"
)

// owners are the clients by partition, and next those that will have them once all revocations are through.
func owners(g *Group) (now, next map[uint32]uint64) {
	now, next = map[uint32]uint64{}, map[uint32]uint64{}
	for _, m := range g.Members {
		if m == nil {
			continue
		}
		for _, p := range m.Partitions {
			now[p], next[p] = m.Client.Lo, m.Client.Lo
		}
		for _, v := range m.Revocations {
			next[v.Partition] = g.Members[v.Target].Client.Lo
		}
	}
	return now, next
}

// TestRebalance: whatever happens to a group in whatever order, each partition has one owner and will have one, loads differ by one at
// most, and nobody else's partitions move for it.
func TestRebalance(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions := rapid.IntRange(0, 12).Draw(t, "partitions")
		g := &Group{}
		client := uint64(0)
		for index := uint64(1); index < uint64(rapid.IntRange(2, 40).Draw(t, "steps")); index++ {
			was := g
			now, next := owners(g)
			var ids []int
			for id, m := range g.Members {
				if m != nil {
					ids = append(ids, id)
				}
			}
			step := rapid.SampledFrom([]string{"join", "join", "leave", "resize", "complete", "complete"}).Draw(t, "step")
			switch {
			case step == "join" || len(ids) == 0:
				client++
				g = g.join(wire.U128{Lo: client}, partitions, index, index)
				after, planned := owners(g)
				if len(ids) > 0 && !maps.Equal(now, after) {
					t.Fatalf("a join took partitions at once: %v, was %v", after, now)
				}
				for p, owner := range planned {
					if len(ids) > 0 && owner != client && owner != next[p] {
						t.Fatalf("partition %d goes to %d instead of %d because %d joined", p, owner, next[p], client)
					}
				}
			case step == "leave":
				id := rapid.SampledFrom(ids).Draw(t, "member")
				gone := g.Members[id].Client.Lo
				g = g.leave(uint32(id))
				after, planned := owners(g)
				for p := range after {
					if now[p] != gone && after[p] != now[p] || next[p] != gone && planned[p] != next[p] {
						t.Fatalf("partition %d moved from %d (%d) to %d (%d) because %d left", p, now[p], next[p], after[p], planned[p], gone)
					}
				}
			case step == "resize":
				before := partitions
				partitions = rapid.IntRange(0, 12).Draw(t, "partitions")
				g = g.resize(before, partitions, index, index)
				after, _ := owners(g)
				for p, owner := range after {
					if int(p) < before && owner != now[p] {
						t.Fatalf("partition %d moved at once", p)
					}
				}
			default:
				m := g.Members[rapid.SampledFrom(ids).Draw(t, "source")]
				if len(m.Revocations) == 0 {
					continue
				}
				v := m.Revocations[0]
				if g.complete(v.Partition, v.Created+1) != nil {
					t.Fatal("another revocation of the partition was completed")
				}
				g = g.complete(v.Partition, v.Created)
				after, planned := owners(g)
				now[v.Partition] = next[v.Partition]
				if !maps.Equal(now, after) || !maps.Equal(next, planned) {
					t.Fatalf("owners %v, then %v; want %v, then %v", after, planned, now, next)
				}
			}
			if fault := g.fault(partitions); fault != "" {
				t.Fatalf("after %s: %s\n%+v", step, fault, g)
			}
			if g.Generation != was.Generation+1 {
				t.Fatalf("generation %d after %d", g.Generation, was.Generation)
			}
		}
	})
}

// TestJoinsAndLosses follows a group by hand.
func TestJoinsAndLosses(t *testing.T) {
	g := (&Group{}).join(wire.U128{Lo: 1}, 5, 10, 100)
	g = g.join(wire.U128{Lo: 2}, 5, 11, 101)
	first, second := g.Members[0], g.Members[1]
	if !slices.Equal(first.Partitions, []uint32{0, 1, 2, 3, 4}) || !slices.Equal(first.Pollable(), []uint32{0, 1, 2}) ||
		len(second.Partitions) != 0 ||
		!slices.Equal(first.Revocations, []Revocation{{4, 1, 101, 11}, {3, 1, 101, 11}}) {
		t.Fatalf("first %+v, second %+v", first, second)
	}
	g = g.complete(4, 11)
	// The third takes one of the first's, which has most, and the second keeps what it has and what is on its way to it.
	g = g.join(wire.U128{Lo: 3}, 5, 12, 102)
	if first = g.Members[0]; !slices.Equal(first.Revocations, []Revocation{{3, 1, 101, 11}, {2, 2, 102, 12}}) {
		t.Fatalf("first %+v", first)
	}
	// Both targets go: one partition stays where it is, and no other is touched.
	g = g.leave(2)
	g = g.leave(1)
	if first = g.Members[0]; len(g.Members) != 1 || len(first.Revocations) != 0 || len(first.Partitions) != 5 {
		t.Fatalf("members %+v, first %+v", g.Members, first)
	}
	// A free id does not bring back what its former member had.
	if g = g.join(wire.U128{Lo: 4}, 5, 13, 103); len(g.Members[1].Partitions) != 0 {
		t.Fatalf("second %+v", g.Members[1])
	}
	if g = g.leave(0); !slices.Equal(g.Members[1].Partitions, []uint32{0, 1, 2, 3, 4}) {
		t.Fatalf("last %+v", g.Members[1])
	}
	if g = g.leave(1); len(g.Members) != 0 {
		t.Fatalf("members %+v", g.Members)
	}
}
