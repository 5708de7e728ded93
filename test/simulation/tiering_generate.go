package simulation

import (
	"math/rand/v2"
	"slices"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// tieringStream selects the random numbers of tiered storage, so that they leave the rest of a seed's plan as it is.
const tieringStream = 0x74696593

// rowsAfterUploads are the actions and faults that begin at an upload, or closely follow a row of tieringRows.
var rowsAfterUploads = []string{
	"kill", "power loss", "power loss", "isolation", "isolation", "full disk", "lost disk", "move replica", "add node", "purge topic",
	"delete records", "delete records",
}

// addTiering adds an object store, readers of old messages and steps to a quarter of the plans, if they have a topic that can be tiered.
func addTiering(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, tieringStream))
	topic := slices.IndexFunc(p.Topics, func(t Topic) bool { return t.Cleanup != model.Compacted })
	if !oneIn(rng, 4) || topic < 0 {
		return
	}
	p.Tiering = &Tiering{Late: oneIn(rng, 6), LocalAge: pick[Millis](rng, 0, 0, 3000, 6000), Latency: pick[Millis](rng, 0, 2, 15)}
	for _, name := range []string{"scanner", "reader by time", "committed Kafka reader"} {
		if !slices.ContainsFunc(p.Workloads, func(w Workload) bool { return w.Row == name }) && !oneIn(rng, 3) {
			p.Workloads = append(p.Workloads, Workload{Row: name, Topic: topic, Seed: rng.Uint32()})
		}
	}
	add := func(name string, at Millis, trigger *Trigger) {
		s := Step{
			Row: name, At: at, Trigger: trigger, Target: Primary, Topic: topic, Partition: mostlyFirst(rng, p.Topics[topic].Partitions),
			Lasts: Millis(rng.IntN(pick(rng, 3000, 10_000))), Seed: rng.Uint32(),
		}
		if trigger != nil {
			s.Target = Triggering
		}
		if r := findRow(name); r.needs == nil || r.needs(p.Cluster) {
			p.Steps = append(p.Steps, s)
		}
	}
	if p.Tiering.Late {
		add("enable tiering", Millis(rng.IntN(3000)), nil)
	}
	var names []string
	for _, r := range tieringRows {
		names = append(names, slices.Repeat([]string{r.name}, r.weight)...)
	}
	for range 2 + rng.IntN(3) {
		at := Millis(rng.Int64N(troubleTime.Milliseconds()))
		switch add(pick(rng, names...), at, nil); rng.IntN(3) {
		case 0:
			add(pick(rng, rowsAfterUploads...), at+Millis(rng.IntN(3000)), nil)
		case 1:
			add(pick(rng, rowsAfterUploads...), at/2, &Trigger{Files: Objects, Nth: 1 + rng.IntN(3)})
		}
	}
	addLostObject(p, topic)
	if oneIn(rng, 5) && p.Tiering.LocalAge > 0 { // otherwise even a consumer at the end may need the store
		p.Outage.Row = "store outage"
	}
}
