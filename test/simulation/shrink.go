package simulation

import "slices"

// Shrink returns a smaller plan for which fails is still true. It tries every simplification once, the largest first.
func Shrink(p Plan, fails func(Plan) bool) Plan {
	for _, simplify := range simplifications(p) {
		smaller := p
		smaller.Topics, smaller.Workloads, smaller.Steps = slices.Clone(p.Topics), slices.Clone(p.Workloads), slices.Clone(p.Steps)
		if simplify(&smaller); smaller.String() != p.String() && smaller.validate() == nil && fails(smaller) {
			p = smaller
		}
	}
	return p
}

// simplifications returns edits for the plan. Each stays valid whichever of the earlier ones were kept.
func simplifications(p Plan) []func(*Plan) {
	edits := []func(*Plan){
		func(p *Plan) { p.Workloads = nil },
		func(p *Plan) { p.Steps = nil },
		func(p *Plan) { p.Outage = nil },
		func(p *Plan) { p.Backfill = nil },
		func(p *Plan) {
			if p.Backfill == nil {
				p.Scale = 0
			}
		},
		func(p *Plan) { p.TableBurst = nil },
		func(p *Plan) { p.Incident = "" },
		func(p *Plan) { p.CreationBurst = false },
		func(p *Plan) { p.Network = Network{} },
	}
	for _, w := range p.Workloads {
		edits = append(edits, func(p *Plan) { p.Workloads = without(p.Workloads, w) })
	}
	for _, s := range slices.Backward(p.Steps) {
		edits = append(edits, func(p *Plan) { p.Steps = without(p.Steps, s) })
	}
	edits = append(edits, func(p *Plan) { p.Mirror = nil }, func(p *Plan) { p.Tiering = nil })
	for range p.Topics[1:] {
		edits = append(edits, func(p *Plan) { p.Topics = p.Topics[:len(p.Topics)-1] })
	}
	edits = append(edits, func(p *Plan) { p.Queue = nil })
	for nodes := p.Cluster.Nodes - 1; nodes > 0; nodes-- {
		edits = append(edits, func(p *Plan) {
			if p.Cluster.Nodes == nodes+1 { // otherwise the previous edit was rejected
				p.Cluster.Nodes, p.Cluster.Founders = nodes, min(p.Cluster.Founders, nodes)
			}
		})
	}
	return append(edits, func(p *Plan) { p.Cluster = Cluster{Nodes: p.Cluster.Nodes, Founders: p.Cluster.Founders} })
}

func without[T comparable](list []T, unwanted T) []T {
	return slices.DeleteFunc(list, func(x T) bool { return x == unwanted })
}
