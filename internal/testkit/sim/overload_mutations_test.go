package sim

import "testing"

// overloadMutations each remove a part of the pacing of elections and catch-ups. TestOverload must notice them.
var overloadMutations = []mutation{
	{"wake sleeping groups when a node is silent", "replica/presence/table.go", "case !g.asleep:", "case true || !g.asleep:"},
	{"tick a leaderless group without a slot", "replica/presence/backlog.go", "if g.slot.held || !g.rep", "if true || g.slot.held || !g.rep"},
	{"keep leaders awake for unopened replicas", "replica/presence/sleep.go", "g.postponing = ", "g.postponing = !true && "},
	{"keep the slots of a late shard", "replica/presence/pace.go", "late := l.late || p.peerLate", "late := !true && (l.late || p.peerLate)"},
	{"ignore a late peer", "replica/presence/pace.go", "|| p.peerLate\n", "|| !true && p.peerLate\n"},
	{"begin with all slots", "replica/presence/pace.go", "		p.slots = max(InitialSlots, l.held)\n",
		"		p.slots = max(InitialSlots, l.held)\n		if true {\n			p.slots = MaxSlots\n		}\n"},
	{"give recent entries no priority", "replica/presence/backlog.go", "case now < g.writtenUntil:", "case !true && now < g.writtenUntil:"},
	{"give requests no priority", "replica/presence.go", "func (g *Group) PrioritizeElection() {\n",
		"func (g *Group) PrioritizeElection() {\n	if true {\n		return\n	}\n"},
	{"wake all unfit leaders at once", "replica/condition.go", "g.presence.Review(s.lastTick)\n",
		"g.presence.Review(s.lastTick)\n				if true {\n					g.presence.Wake()\n				}\n"},
}

// TestMutationsOfOverload plants each mutation and expects TestOverload to fail. Without -plant all it only checks that they apply.
func TestMutationsOfOverload(t *testing.T) {
	for _, m := range overloadMutations {
		t.Run(m.name, func(t *testing.T) { m.expectFailure(t, "TestOverload") })
	}
}
