package simulation

import (
	"math/rand/v2"
	"slices"
)

// rowsBesideBadDisks begin while a disk is frozen or full.
var rowsBesideBadDisks = []string{
	"move replica", "move replica", "drain node", "add node", "change factor", "kill", "shutdown", "scrub", "recover partition", "back up",
}

// addOperations adds disks that need a remedy, operators who rely on reports, and faults during repairs. It has its own random numbers,
// so that it leaves the rest of a seed's plan as it is.
func addOperations(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x6f70657261))
	add := func(name string, adjust func(*Step)) {
		if r := findRow(name); r.needs == nil || r.needs(p.Cluster) {
			s := generateStep(rng, p, *r, nil)
			s.Stays, s.PeersDown = false, 0
			adjust(&s)
			p.Steps = append(p.Steps, s)
		}
	}
	if disk := pick(rng, "frozen disk", "frozen disk", "overflowing topic"); oneIn(rng, 5) {
		var bad Step
		add(disk, func(s *Step) {
			s.At, s.Lasts = s.At/2, max(s.Lasts, 5000)
			bad = *s
		})
		add(pick(rng, rowsBesideBadDisks...), func(s *Step) { s.follow(bad, Millis(rng.IntN(5000)), nil) })
	}
	if oneIn(rng, 4) {
		add(pickMaintenance(rng, p.Cluster), func(s *Step) { s.At, s.Target = s.At/4, pick(rng, Primary, Follower) })
	}
	if p.Tiering != nil && oneIn(rng, 3) {
		add("rebuild", func(*Step) {})
	}
	for _, repair := range slices.Clone(p.Steps) {
		files := map[string]FileKind{"scrub": PartitionFiles, "recover partition": NewReplicaFiles}[repair.Row]
		if files != "" && oneIn(rng, 2) {
			add(pick(rng, "kill", "power loss", "frozen disk", "full disk"), func(s *Step) {
				s.follow(repair, 0, &Trigger{Files: files, Nth: 1 + rng.IntN(8)})
				s.Target, s.Lasts = Triggering, s.Lasts/4
			})
		}
	}
	switch outage := p.Outage; {
	case !threeNodes(p.Cluster):
	case outage.Row == "hung disk" && oneIn(rng, 2):
		outage.Row = "frozen disk"
	case findRow(outage.Row).isFault() && oneIn(rng, 3):
		outage.Row = pickMaintenance(rng, p.Cluster)
		if oneIn(rng, 3) {
			outage.Row = pick(rng, "overflowing topic", "overflowing topic", "destroy when replicated")
		}
	}
}

func pickMaintenance(rng *rand.Rand, c Cluster) string {
	if c.Nodes > 3 && oneIn(rng, 3) { // a move needs a spare node
		return "destroy when moved"
	}
	return pick(rng, "restart when in sync", "replace when in sync", "destroy when removed")
}

// follow aims a step at the partition of another one, and lets it begin later.
func (s *Step) follow(other Step, delay Millis, trigger *Trigger) {
	s.At, s.Topic, s.Partition, s.Trigger = other.At+delay, other.Topic, other.Partition, trigger
}
