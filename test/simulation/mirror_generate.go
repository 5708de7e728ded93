package simulation

import (
	"math/rand/v2"
	"slices"
)

// mirrorStream selects the random numbers of mirrors, so that they leave the rest of a seed's plan as it is.
const mirrorStream = 0x6d6972726f72

// addMirror adds a mirror with its workloads and steps to a third of the plans.
func addMirror(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, mirrorStream))
	if !oneIn(rng, 3) {
		return
	}
	p.Mirror = &Mirror{Late: oneIn(rng, 5), ReadOnly: oneIn(rng, 6), OldSource: oneIn(rng, 5), Delay: pick[Millis](rng, 0, 900)}
	moved := oneIn(rng, 3)                                   // no client is left at the source, so a step's promotion can succeed
	readers := rand.New(rand.NewPCG(p.Seed, mirrorStream+1)) // so that these workloads leave the mirror's steps as they are
	for _, w := range workloads {
		rng := rng
		if w.name == movingQueue || w.name == returningGroup {
			rng = readers
		}
		if w.mirrored && !moved && !oneIn(rng, 3) && (w.name != movingQueue || !p.Mirror.OldSource) {
			p.Workloads = append(p.Workloads, Workload{Row: w.name, Topic: rng.IntN(len(mirrorTopics)), Seed: rng.Uint32()})
		}
	}
	var names []string
	for _, r := range mirrorRows {
		if oneIn(rng, 2) {
			names = append(names, slices.Repeat([]string{r.name}, r.weight)...)
		}
	}
	if p.Mirror.Late {
		addMirrorStep(rng, p, "create mirror", 5000)
	}
	if moved { // early, because a new primary blocks promotions
		addMirrorStep(rng, p, pick(rng, "promote", "disturbed promotion"), 5000)
	}
	for i := 2 + rng.IntN(4); i > 0 && len(names) > 0; i-- {
		addMirrorStep(rng, p, pick(rng, names...), Millis(troubleTime.Milliseconds()))
	}
	if p.Mirror.Limited = !oneIn(rng, 4); !moved && oneIn(rng, 3) {
		addMirrorStep(rng, p, "long source transaction", 8000)
	}
	p.Mirror.Prefix = pick(readers, "", "", "", "", "_", "__")
}

// addMirrorStep adds a step that begins before a time. Often a fault or an action in the cluster follows closely, in the same partition.
func addMirrorStep(rng *rand.Rand, p *Plan, name string, before Millis) {
	s := Step{
		Row: name, At: Millis(rng.IntN(int(before))), Target: Primary, Mirrored: true, Topic: rng.IntN(len(mirrorTopics)), Partition: rng.IntN(2),
		Lasts: Millis(rng.IntN(pick(rng, 3000, 15_000))), Seed: rng.Uint32(),
	}
	p.Steps = append(p.Steps, s)
	if r := findRow(pick(rng, rowsForMirrorTopics...)); oneIn(rng, 2) && (r.needs == nil || r.needs(p.Cluster)) {
		s.Row, s.Target, s.Seed = r.name, pick(rng, Primary, Primary, MetadataLeader), rng.Uint32()
		s.At, s.Lasts = s.At+Millis(rng.IntN(pick(rng, 20, 700))), Millis(rng.IntN(3000))
		p.Steps = append(p.Steps, s)
	}
}
