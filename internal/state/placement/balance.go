package placement

import (
	"math"
	"slices"
)

// Balancing runs only while all nodes are up and none is leaving. Each step lowers the sum of the squared loads, so it terminates.

// movable reports whether a group may be balanced.
func (p *planner) movable(i int) bool {
	g := &p.groups[i]
	return g.Target == nil && !g.Pinned && !p.planned[i] && len(g.Members) == g.Factor
}

// canCopy reports whether a node can receive a group now.
func (p *planner) canCopy(g *Group, to uint8) bool {
	return p.canReceive(to, g.Size) && p.receiving[to]+g.slots() <= p.slots && p.sending[p.sender(g)]+g.slots() <= p.slots
}

// swap plans to replace one member of a group by another node.
func (p *planner) swap(i int, from, to uint8, reason Reason) bool {
	voters := append(without(p.groups[i].Members, func(id uint8) bool { return id == from }), to)
	slices.Sort(voters)
	return p.start(i, voters, reason)
}

// spreadZones moves replicas out of zones in which a group has at least two more than in another.
func (p *planner) spreadZones() {
	if !slices.ContainsFunc(p.staying, func(id uint8) bool { return p.zone[id] != p.zone[p.staying[0]] }) {
		return
	}
	for i := range p.groups {
		g := &p.groups[i]
		if !p.movable(i) || !slices.ContainsFunc(g.Members, func(id uint8) bool { return p.inZoneOf(id, g.Members) > 1 }) {
			continue
		}
		p.selectTopic(i)
		from := p.worstVoter(g.Members, g.Preferred)
		to, ok := p.bestDestination(g.Members, g.ID, g.Size)
		if ok && p.inZoneOf(to, g.Members)+1 < p.inZoneOf(from, g.Members) && p.canCopy(g, to) {
			p.swap(i, from, to, Zone)
		}
	}
}

// tolerance is the difference between two nodes that is not worth correcting: one, or a tenth of the mean.
func (p *planner) tolerance(load *Load) int { return max(1, p.sum(load)/(10*max(1, len(p.staying)))) }

func (p *planner) sum(load *Load) int {
	n := 0
	for _, id := range p.staying {
		n += load[id]
	}
	return n
}

// balanceReplicas moves replicas from the fullest nodes to the emptiest.
func (p *planner) balanceReplicas() {
	b := balancer{planner: p, tolerance: p.tolerance(&p.total)}
	// Moves across the mean never have to be undone. Zones of unequal size may leave only others.
	sum, nodes := p.sum(&p.total), len(p.staying)
	b.run(func(from, to uint8) bool { return p.total[from]*nodes > sum && p.total[to]*nodes < sum })
	if p.running == 0 {
		b.run(func(_, _ uint8) bool { return true })
	}
}

type balancer struct {
	*planner
	tolerance int
	held      [256][]int  // the groups that each node will hold, in ascending order before the first move; built on first use
	surplus   map[int]int // by topic: replicas on the source minus those on the destination
}

// run plans moves between eligible pairs of nodes until there is none left.
func (b *balancer) run(eligible func(from, to uint8) bool) {
	exhausted := map[[2]uint8]bool{}
	order := slices.Clone(b.staying)
next:
	for len(b.moves) < maxMoves {
		slices.SortStableFunc(order, func(x, y uint8) int { return b.total[x] - b.total[y] })
		for _, to := range order {
			for _, from := range slices.Backward(order) {
				if b.total[from]-b.total[to] <= b.tolerance || b.receiving[to] >= b.slots {
					break
				}
				if pair := [2]uint8{from, to}; !exhausted[pair] && eligible(from, to) {
					if i := b.bestGroup(from, to); i >= 0 && b.swap(i, from, to, Imbalance) {
						b.held[to] = append(b.held[to], i)
						continue next
					}
					exhausted[pair] = true
				}
			}
		}
		return
	}
}

// bestGroup returns the group to move between two nodes, or -1. It takes one of the topic that is most uneven between them, and
// waits if that topic has no free copy slot. Otherwise small groups would even out the counts while the data stays where it is.
func (b *balancer) bestGroup(from, to uint8) int {
	if b.surplus == nil {
		b.surplus = map[int]int{}
		for i := range b.groups {
			for _, id := range b.groups[i].voters() {
				b.held[id] = append(b.held[id], i)
			}
		}
	}
	suitable := func(i int) bool {
		g := &b.groups[i]
		return b.movable(i) && !slices.Contains(g.Members, to) && b.keepsZones(g, from, to) && b.canReceive(to, g.Size)
	}
	if !slices.ContainsFunc(b.held[from], func(i int) bool { return suitable(i) && b.canCopy(&b.groups[i], to) }) {
		return -1
	}
	clear(b.surplus)
	b.countTopics(from, 1)
	b.countTopics(to, -1)
	best, most := -1, math.MinInt
	for _, i := range b.held[from] {
		g := &b.groups[i]
		n := b.surplus[g.Topic]
		if n < most || !suitable(i) {
			continue
		}
		if n > most {
			best, most = -1, n
		}
		if b.canCopy(g, to) && (best < 0 || g.ID.Rank(uint64(to)) > b.groups[best].ID.Rank(uint64(to))) {
			best = i
		}
	}
	return best
}

func (b *balancer) countTopics(node uint8, sign int) {
	for _, i := range b.held[node] {
		if g := &b.groups[i]; !b.planned[i] || slices.Contains(g.voters(), node) {
			b.surplus[g.Topic] += sign
		}
	}
}

// keepsZones reports whether a group is spread over zones at least as evenly after a move.
func (p *planner) keepsZones(g *Group, from, to uint8) bool {
	return p.zone[from] == p.zone[to] || p.inZoneOf(to, g.Members) < p.inZoneOf(from, g.Members)
}

// balancePrimaries evens out the preferred primaries, first by changes that also keep each topic even.
func (p *planner) balancePrimaries() {
	tolerance := p.tolerance(&p.primaries)
	for _, keepTopicsEven := range [...]bool{true, false} {
		for i := range p.groups {
			g := &p.groups[i]
			lighter := func(id uint8) bool { return p.primaries[g.Preferred]-p.primaries[id] > tolerance }
			if !p.movable(i) || !slices.ContainsFunc(g.Members, lighter) {
				continue
			}
			p.selectTopic(i)
			to := p.bestPrimary(without(g.Members, func(id uint8) bool { return !lighter(id) }))
			if !keepTopicsEven || p.topicPrimaries[to] < p.topicPrimaries[g.Preferred] {
				p.setPrimary(i, to)
			}
		}
		if len(p.moves) > 0 {
			return
		}
	}
}
