package placement

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
)

var balanced = Limits{BalanceReplicas: true, BalancePrimaries: true}

// grow adds live nodes, which take the zones in turn.
func (v *View) grow(n, zones int) *View {
	for range n {
		id := len(v.Nodes)
		v.Nodes = append(v.Nodes, Node{ID: uint8(id), Zone: fmt.Sprint(id % zones), Alive: true})
	}
	return v
}

func (v *View) addTopics(topics, partitions, factor int) *View {
	replicas, primaries := v.loads()
	for range topics {
		topic := len(v.Groups)
		for i, members := range Place(v.Nodes, &Request{Groups: partitions, Factor: factor, Total: replicas, Salt: uint64(topic)}) {
			preferred := slices.MinFunc(members, func(a, b uint8) int { return primaries[a] - primaries[b] })
			primaries[preferred]++
			replicas.Add(members, 1)
			v.Groups = append(v.Groups, Group{
				ID: group.Partition(uint64(topic), uint32(i)), Topic: topic, Factor: factor, Members: members, Preferred: preferred,
			})
		}
	}
	return v
}

func (v *View) loads() (replicas, primaries Load) {
	for _, g := range v.Groups {
		replicas.Add(g.Members, 1)
		primaries[g.Preferred]++
	}
	return replicas, primaries
}

func (v *View) zonesOf(nodes []uint8) int {
	zones := map[string]bool{}
	for _, id := range nodes {
		zones[v.Nodes[id].Zone] = true
	}
	return len(zones)
}

// converge executes plans, finishing a random half of the running moves after each, and returns the number of replicas copied.
func (v *View) converge(t testing.TB, limits Limits, rng *rand.Rand) (copied int) {
	t.Helper()
	for range 10_000 {
		moves := Plan(v, limits)
		if again := Plan(v, limits); !reflect.DeepEqual(moves, again) {
			t.Fatalf("two plans of one view differ: %v, %v", moves, again)
		}
		for _, m := range moves {
			g := &v.Groups[m.Group]
			if !slices.Contains(m.Voters, m.Preferred) || len(m.Voters) < min(g.Factor, len(g.Members)) {
				t.Fatalf("move %+v of %+v", m, *g)
			}
			if (m.Reason == Zone || m.Reason == Imbalance) && v.zonesOf(m.Voters) < v.zonesOf(g.Members) {
				t.Fatalf("move %+v of %+v reduces the zone spread", m, *g)
			}
			if g.Preferred = m.Preferred; m.Reason != Primary {
				g.Target = m.Voters
			}
		}
		running := 0
		var receiving Load
		for i := range v.Groups {
			g := &v.Groups[i]
			if g.Target == nil {
				continue
			}
			running++
			added := without(g.Target, func(id uint8) bool { return slices.Contains(g.Members, id) })
			receiving.Add(added, g.slots())
			if rng.IntN(2) == 0 {
				g.Members, g.Target, copied = g.Target, nil, copied+len(added)
			}
		}
		if most := slices.Max(receiving[:]); most > DefaultMovesPerNode*slotsPerMove {
			t.Fatalf("a node receives %d slots of moves", most)
		}
		if running+len(moves) == 0 {
			return copied
		}
	}
	t.Fatal("no fixed point")
	return 0
}

// checkEven fails unless every node is within 10 % of the mean, or within slack of it.
func checkEven(t testing.TB, what string, load []int, slack float64) {
	t.Helper()
	mean := 0.0
	for _, n := range load {
		mean += float64(n) / float64(len(load))
	}
	if slack = max(slack, mean/10); float64(slices.Max(load)) > mean+slack || float64(slices.Min(load)) < mean-slack {
		t.Errorf("%s are uneven: %v", what, load)
	}
}

func TestPlaceSpreadsOverZonesAndNodes(t *testing.T) {
	v := new(View).grow(9, 3).addTopics(7, 10, 3)
	for _, g := range v.Groups {
		if v.zonesOf(g.Members) != 3 || !slices.IsSorted(g.Members) {
			t.Errorf("members %v", g.Members)
		}
	}
	replicas, _ := v.loads()
	checkEven(t, "replicas", replicas[:9], 1)
}

func TestPlaceUsesFailedAndFullNodesLast(t *testing.T) {
	nodes := []Node{{ID: 0}, {ID: 1, Alive: true, FreeBytes: 1}, {ID: 2, Alive: true}, {ID: 3, Alive: true, Leaving: true}}
	for factor, want := range map[int][]uint8{1: {2}, 2: {1, 2}, 3: {0, 1, 2}, 4: {0, 1, 2}} {
		if got := Place(nodes, &Request{Groups: 2, Factor: factor}); !reflect.DeepEqual(got, [][]uint8{want, want}) {
			t.Errorf("factor %d: %v, want %v", factor, got, want)
		}
	}
}

func TestGrowthMovesLittleMoreThanTheMinimum(t *testing.T) {
	for _, zones := range []int{1, 3} {
		for _, shape := range [][2]int{{1, 12}, {5, 24}, {60, 1}} {
			v := new(View).grow(3, zones).addTopics(shape[0], shape[1], 3).grow(3, zones)
			copied, minimum := v.converge(t, balanced, rand.New(rand.NewPCG(1, 2))), 3*len(v.Groups)/2
			if 10*copied > 11*minimum {
				t.Errorf("%d zones, %v: copied %d replicas, the minimum is %d", zones, shape, copied, minimum)
			}
			replicas, primaries := v.loads()
			checkEven(t, "replicas", replicas[:6], 1)
			checkEven(t, "primaries", primaries[:6], 1)
			first, _ := (&View{Groups: v.Groups[:shape[1]]}).loads()
			checkEven(t, "replicas of one topic", first[:6], 2)
		}
	}
}

func TestRandomClustersConverge(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		zones := 1 + rng.IntN(4)
		v := new(View).grow(3+rng.IntN(4), zones)
		for range 1 + rng.IntN(4) {
			v.addTopics(1, 1+rng.IntN(10), 1+rng.IntN(3))
		}
		v.grow(2+rng.IntN(4), zones+rng.IntN(2))
		leaving := uint8(rng.IntN(len(v.Nodes)))
		v.Nodes[leaving].Leaving = true
		for i := range v.Groups {
			v.Groups[i].Factor, v.Groups[i].Size = 1+rng.IntN(4), rng.Uint64N(2*smallBytes)
		}
		v.converge(t, balanced, rng)
		for _, g := range v.Groups {
			if len(g.Members) != g.Factor || slices.Contains(g.Members, leaving) || !slices.Contains(g.Members, g.Preferred) {
				t.Fatalf("seed %d: %+v after draining node %d", seed, g, leaving)
			}
		}
		v.Nodes[leaving].Leaving = false
		v.converge(t, balanced, rng)
		all := make([]uint8, len(v.Nodes))
		for i := range all {
			all[i] = uint8(i)
		}
		for _, g := range v.Groups {
			if v.zonesOf(g.Members) != min(g.Factor, v.zonesOf(all)) {
				t.Fatalf("seed %d: %+v is not spread over the zones of %+v", seed, g, v.Nodes)
			}
		}
		if replicas, _ := v.loads(); v.zonesOf(all) == 1 {
			checkEven(t, "replicas", replicas[:len(all)], 1)
		}
	}
}

func TestPlan(t *testing.T) {
	ids := func(ids ...uint8) []uint8 { return ids }
	for name, tt := range map[string]struct {
		change func(v *View, g *Group)
		want   []Move
	}{
		"nothing to do":                 {change: func(*View, *Group) {}},
		"a failed node is not replaced": {change: func(v *View, _ *Group) { v.Nodes[2].Alive = false }},
		"a failed node that leaves is": {
			func(v *View, _ *Group) { v.Nodes[2].Alive, v.Nodes[2].Leaving = false, true }, []Move{{0, ids(0, 1, 3), 0, Repair}},
		},
		"no move without a quorum": {
			change: func(v *View, _ *Group) { v.Nodes[1].Alive, v.Nodes[2].Alive, v.Nodes[2].Leaving = false, false, true },
		},
		"leadership leaves a node whose replica cannot": {
			func(v *View, g *Group) { v.Nodes[0].Leaving, v.Nodes[3].FreeBytes, g.Size = true, 1<<30, 1<<30 },
			[]Move{{0, ids(0, 1, 2), 1, Primary}},
		},
		"a lower factor drops the failed member": {
			func(v *View, g *Group) { v.Nodes[1].Alive, g.Factor = false, 2 }, []Move{{0, ids(0, 2), 0, Shrink}},
		},
		"a destination gets time to restart": {
			change: func(v *View, g *Group) { v.Nodes[3].Alive, v.RecentFailure, g.Target = false, true, ids(0, 1, 3) },
		},
		"a move to a lost destination is cancelled": {
			func(v *View, g *Group) { v.Nodes[3].Alive, g.Target = false, ids(0, 1, 3) }, []Move{{0, ids(0, 1, 2), 0, Redirect}},
		},
		"or redirected, if the source is leaving": {
			func(v *View, g *Group) {
				v.grow(1, 1).Nodes[3].Alive, v.Nodes[2].Leaving, g.Target = false, true, ids(0, 1, 3)
			},
			[]Move{{0, ids(0, 1, 4), 0, Redirect}},
		},
		"a move back to a dead member is redirected": {
			func(v *View, g *Group) { v.Nodes[2].Alive, v.Nodes[2].Leaving, g.Target = false, true, ids(0, 1, 2) },
			[]Move{{0, ids(0, 1, 3), 0, Redirect}},
		},
		"a growing group gets another destination": {
			func(v *View, g *Group) { v.Nodes[2].Alive, g.Members, g.Target = false, ids(0), ids(0, 1) }, []Move{{0, ids(0, 1, 3), 0, Extend}},
		},
		"but none that is down or full": {
			change: func(v *View, g *Group) {
				v.Nodes[2].Alive, v.Nodes[3].FreeBytes, g.Members, g.Target = false, 1, ids(0), ids(0, 1)
			},
		},
		"a recovery is not extended": {change: func(_ *View, g *Group) { g.Members, g.Target = ids(0), ids(0) }},

		"a new zone is used":   {func(v *View, _ *Group) { v.Nodes[3].Zone = "b" }, []Move{{0, ids(0, 2, 3), 0, Zone}}},
		"unless it is pinned":  {change: func(v *View, g *Group) { v.Nodes[3].Zone, g.Pinned = "b", true }},
		"or a node has failed": {change: func(v *View, _ *Group) { v.Nodes[3].Zone, v.RecentFailure = "b", true }},
	} {
		v := new(View).grow(4, 1)
		v.Groups = []Group{{Factor: 3, Members: ids(0, 1, 2)}}
		tt.change(v, &v.Groups[0])
		if got := Plan(v, balanced); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestRepairPrecedesDraining(t *testing.T) {
	v := new(View).grow(3, 1)
	v.Nodes[1].Leaving = true
	for i := range 6 {
		v.Groups = append(v.Groups, Group{Factor: 2, Members: []uint8{0, 1}[:2-i/3]})
	}
	want := []Move{{3, []uint8{0, 2}, 0, Repair}, {4, []uint8{0, 2}, 0, Repair}}
	if got := Plan(v, balanced); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// BenchmarkHundredNodes places 100,000 partitions on 100 nodes, and plans for them as they are and after changes of the nodes.
func BenchmarkHundredNodes(b *testing.B) {
	place := func() *View { return new(View).grow(100, 4).addTopics(1000, 100, 3) }
	b.Run("place", func(b *testing.B) {
		var replicas Load
		for b.Loop() {
			replicas, _ = place().loads()
		}
		checkEven(b, "replicas", replicas[:100], 0)
		b.ReportMetric(float64(slices.Max(replicas[:100]))/3000, "max/mean")
		b.ReportMetric(float64(slices.Min(replicas[:100]))/3000, "min/mean")
	})
	for name, change := range map[string]func(*View){
		"plan-idle": func(*View) {}, "plan-grow": func(v *View) { v.grow(20, 4) }, "plan-drain": func(v *View) { v.Nodes[7].Leaving = true },
	} {
		b.Run(name, func(b *testing.B) {
			v := place()
			change(v)
			for b.Loop() {
				Plan(v, balanced)
			}
		})
	}
}
