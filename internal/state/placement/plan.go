package placement

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
)

const (
	// DefaultMovesPerNode is how many copies a node sends, and how many it receives, at a time.
	DefaultMovesPerNode = 2
	// smallBytes is the size up to which a group's copy takes one of the slotsPerMove slots of a move. Such a move consists mostly of
	// waiting for round trips.
	smallBytes   = 1 << 20
	slotsPerMove = 8
	// maxMoves bounds a plan, and with it the size of a metadata entry.
	maxMoves = 1024
)

// Group is the placement of one raft group.
type Group struct {
	ID group.ID
	// Topic distinguishes topics. The groups of a topic are adjacent in a [View].
	Topic  int
	Factor int
	// Members are the voters as of the last finished move, and Target those that a move in progress leads to; nil = there is none. Both
	// are in ascending order.
	Members, Target []uint8
	// Destinations are the other nodes that have a replica. Those of a canceled or redirected move are not in Target.
	Destinations []uint8
	// Preferred is the preferred primary, after the move if there is one.
	Preferred uint8
	// Size is the number of bytes that a move copies; 0 = unknown.
	Size uint64
	// Pinned groups are repaired and drained, but not balanced.
	Pinned bool
	// Stalled marks a move that makes no progress. It takes none of the copy slots of its nodes.
	Stalled bool
}

// View is the state that a plan is based on.
type View struct {
	Nodes  []Node
	Groups []Group
	// RecentFailure reports that a node has failed or returned a short time ago.
	RecentFailure bool
}

// Limits restrict a plan.
type Limits struct {
	// MovesPerNode bounds the copies from and to each node; 0 = [DefaultMovesPerNode].
	MovesPerNode int
	// BalanceReplicas allows moves that only improve the spread over zones and nodes, and BalancePrimaries such changes of primaries.
	BalanceReplicas, BalancePrimaries bool
}

// Reason is why a group is moved.
type Reason string

// Reasons, in the order in which moves are planned.
const (
	Redirect  Reason = "destination lost"
	Extend    Reason = "too few destinations"
	Repair    Reason = "under-replicated"
	Drain     Reason = "drain"
	Shrink    Reason = "over-replicated"
	Zone      Reason = "zone spread"
	Imbalance Reason = "imbalance"
	// Primary changes only the preferred primary.
	Primary Reason = "preferred primary"
)

// Move is a new target for a group.
type Move struct {
	// Group is the position in [View.Groups].
	Group     int
	Voters    []uint8
	Preferred uint8
	Reason    Reason
}

// Plan returns the moves to start now, at most one per group. Applied repeatedly it reaches a placement for which it returns none.
func Plan(v *View, limits Limits) []Move {
	p := newPlanner(v, limits)
	for _, reason := range [...]Reason{Redirect, Extend, Repair, Drain, Shrink} {
		for i := range p.groups {
			switch {
			case p.need(i) != reason:
			case reason == Extend:
				p.extend(i)
			default:
				p.reconcile(i, reason)
			}
		}
	}
	p.drainPrimaries()
	if v.RecentFailure || slices.ContainsFunc(v.Nodes, func(n Node) bool { return !n.Alive || n.Leaving || n.Unfit }) {
		return p.moves
	}
	if limits.BalanceReplicas {
		p.spreadZones()
		p.balanceReplicas()
	}
	if limits.BalancePrimaries && p.running == 0 {
		p.balancePrimaries()
	}
	return p.moves
}

// planner holds the placement as it will be when all running and planned moves have finished.
type planner struct {
	*cluster
	recentFailure bool
	groups        []Group // a copy; planned moves are entered as targets
	planned       []bool
	moves         []Move
	running       int // moves of replicas that can progress, including the planned ones

	primaries      Load
	topicPrimaries Load
	first, end     int // the groups that cluster.topic and topicPrimaries count

	slots              int // per node and direction
	sending, receiving Load
}

func newPlanner(v *View, limits Limits) *planner {
	p := &planner{
		cluster: newCluster(v.Nodes), recentFailure: v.RecentFailure, groups: slices.Clone(v.Groups), planned: make([]bool, len(v.Groups)),
		slots: slotsPerMove * cmp.Or(limits.MovesPerNode, DefaultMovesPerNode),
	}
	for i := range p.groups {
		p.count(&p.groups[i], 1)
	}
	return p
}

// voters returns the voters that a group will have.
func (g *Group) voters() []uint8 {
	if g.Target != nil {
		return g.Target
	}
	return g.Members
}

// outgoing returns the replicas that a group's move removes.
func (g *Group) outgoing() []uint8 {
	return without(slices.Concat(g.Members, g.Destinations), func(id uint8) bool { return slices.Contains(g.voters(), id) })
}

// slots is how much of a node's limit a copy of the group takes.
func (g *Group) slots() int {
	if g.Size != 0 && g.Size <= smallBytes {
		return 1
	}
	return slotsPerMove
}

// count adds a group to the totals, or subtracts it if sign is -1.
func (p *planner) count(g *Group, sign int) {
	p.total.Add(g.voters(), sign)
	p.primaries[g.Preferred] += sign
	if g.Target == nil {
		return
	}
	p.outgoing.Add(g.outgoing(), sign)
	active := sign
	if g.Stalled || !p.hasQuorum(g) { // the move is not progressing, and must not hold up others
		active = 0
	}
	p.running += active
	sent := 1 // a move that only removes replicas
	for _, id := range g.Target {
		if !slices.Contains(g.Members, id) {
			p.receiving[id] += active * g.slots()
			p.inbound[id] += uint64(sign) * g.Size
			sent = g.slots()
		}
	}
	p.sending[p.sender(g)] += active * sent
}

// selectTopic makes cluster.topic and topicPrimaries count the topic of a group.
func (p *planner) selectTopic(i int) {
	if p.first <= i && i < p.end {
		return
	}
	topic := p.groups[i].Topic
	for p.first = i; p.first > 0 && p.groups[p.first-1].Topic == topic; {
		p.first--
	}
	p.topic, p.topicPrimaries = Load{}, Load{}
	for p.end = p.first; p.end < len(p.groups) && p.groups[p.end].Topic == topic; p.end++ {
		p.countInTopic(&p.groups[p.end], 1)
	}
}

func (p *planner) countInTopic(g *Group, sign int) {
	p.topic.Add(g.voters(), sign)
	p.topicPrimaries[g.Preferred] += sign
}

// sender returns the node that probably leads a group, and so sends its copies.
func (p *planner) sender(g *Group) uint8 {
	if p.node[g.Preferred].Alive && slices.Contains(g.Members, g.Preferred) {
		return g.Preferred
	}
	return g.Members[max(0, slices.IndexFunc(g.Members, func(id uint8) bool { return p.node[id].Alive }))]
}

func (p *planner) hasQuorum(g *Group) bool {
	alive := 0
	for _, id := range g.Members {
		if p.node[id].Alive {
			alive++
		}
	}
	return 2*alive > len(g.Members)
}

// lost reports whether a node in a move's target is no longer worth waiting for. That can be a member: after a cancellation the group
// may have to fill it again.
func (p *planner) lost(g *Group, id uint8) bool {
	n := &p.node[id]
	if slices.Contains(g.Members, id) {
		return n.Leaving && !n.Alive
	}
	return n.Leaving || !n.Alive && !p.recentFailure
}

// need returns why a group must move, or "".
func (p *planner) need(i int) Reason {
	g := &p.groups[i]
	if g.Target != nil {
		switch {
		case p.planned[i]:
		case slices.ContainsFunc(g.Target, func(id uint8) bool { return p.lost(g, id) }):
			return Redirect
		case len(g.Target) < g.Factor && slices.ContainsFunc(g.Target, func(id uint8) bool { return !slices.Contains(g.Members, id) }):
			return Extend // only a move that copies: a recovery must finish before its group grows
		}
		return ""
	}
	copies, leaving := 0, false
	for _, id := range g.Members {
		n := &p.node[id]
		if leaving = leaving || n.Leaving; n.Alive || !n.Leaving {
			copies++
		}
	}
	switch {
	case copies < g.Factor:
		return Repair
	case leaving:
		return Drain
	case copies > g.Factor:
		return Shrink
	}
	return ""
}

// reconcile plans the move that gives a group Factor voters on staying nodes, as far as there are nodes for them.
func (p *planner) reconcile(i int, reason Reason) {
	g := &p.groups[i]
	if reason != Redirect && (!p.hasQuorum(g) || p.sending[p.sender(g)] >= p.slots) {
		return
	}
	p.selectTopic(i)
	voters := slices.Clone(g.Members)
	if reason == Redirect { // keep the destinations that are still useful
		voters = append(voters, without(g.Target, func(id uint8) bool { return slices.Contains(g.Members, id) || p.lost(g, id) })...)
	}
	voters = without(voters, func(id uint8) bool { return p.node[id].Leaving })
	for len(voters) > g.Factor {
		worst := p.worstVoter(voters, g.Preferred)
		voters = without(voters, func(id uint8) bool { return id == worst })
	}
	for len(voters) < g.Factor {
		id, ok := p.bestDestination(voters, g.ID, g.Size)
		if !ok || !p.canReceive(id, g.Size) {
			break
		}
		if p.receiving[id]+g.slots() > p.slots {
			if reason == Redirect {
				break
			}
			return // a worse node would have to be corrected by another move
		}
		voters = append(voters, id)
	}
	for _, id := range g.Members { // a leaving node keeps its replica until there is a replacement
		if len(voters) < g.Factor && p.node[id].Leaving {
			voters = append(voters, id)
		}
	}
	if slices.Sort(voters); len(voters) > 0 && !slices.Equal(voters, g.voters()) {
		p.start(i, voters, reason)
	}
}

// extend adds destinations to a running move. With two successive moves, a group that grows from one replica to three would have two
// voters, and tolerate no failure of either, throughout the second copy.
func (p *planner) extend(i int) {
	g := &p.groups[i]
	if !p.hasQuorum(g) {
		return
	}
	p.selectTopic(i)
	outgoing := g.outgoing() // keeping one of these takes no further memory
	p.outgoing.Add(outgoing, -1)
	defer p.outgoing.Add(outgoing, 1)
	voters := slices.Clone(g.Target)
	for len(voters) < g.Factor {
		id, ok := p.bestDestination(voters, g.ID, g.Size)
		if !ok || !p.canReceive(id, g.Size) || p.receiving[id]+g.slots() > p.slots {
			break
		}
		voters = append(voters, id)
	}
	if slices.Sort(voters); len(voters) > len(g.Target) {
		p.start(i, voters, Extend)
	}
}

// start plans a move unless that exceeds a limit. A running move needs no further slot of its sender.
func (p *planner) start(i int, voters []uint8, reason Reason) bool {
	p.selectTopic(i)
	g := &p.groups[i]
	next := *g
	next.Target, next.Stalled = voters, false
	if !slices.Contains(voters, g.Preferred) || p.node[g.Preferred].Leaving {
		next.Preferred = p.bestPrimary(voters)
	}
	if len(p.moves) >= maxMoves || g.Target == nil && p.sending[p.sender(&next)]+g.slots() > p.slots {
		return false
	}
	p.replace(i, next, reason)
	return true
}

// replace records a change of a group of the selected topic.
func (p *planner) replace(i int, next Group, reason Reason) {
	g := &p.groups[i]
	p.count(g, -1)
	p.countInTopic(g, -1)
	*g, p.planned[i] = next, true
	p.count(g, 1)
	p.countInTopic(g, 1)
	p.moves = append(p.moves, Move{Group: i, Voters: g.voters(), Preferred: g.Preferred, Reason: reason})
}

// bestPrimary returns the voter with the fewest primaries of the selected topic, then of all. It avoids leaving and failed nodes.
func (p *planner) bestPrimary(voters []uint8) uint8 {
	unfit := func(id uint8) (n int) {
		if p.node[id].Leaving {
			n += 2
		}
		if !p.node[id].Alive {
			n++
		}
		return n
	}
	return slices.MinFunc(voters, func(a, b uint8) int {
		return cmp.Or(unfit(a)-unfit(b), p.topicPrimaries[a]-p.topicPrimaries[b], p.primaries[a]-p.primaries[b])
	})
}

// setPrimary plans a change of the preferred primary of a group that is not moving.
func (p *planner) setPrimary(i int, id uint8) {
	if next := p.groups[i]; len(p.moves) < maxMoves {
		next.Preferred = id
		p.replace(i, next, Primary)
	}
}

// drainPrimaries takes leadership off leaving nodes without waiting for the moves of their replicas.
func (p *planner) drainPrimaries() {
	for i := range p.groups {
		if g := &p.groups[i]; g.Target == nil && p.node[g.Preferred].Leaving {
			p.selectTopic(i)
			if id := p.bestPrimary(g.Members); !p.node[id].Leaving {
				p.setPrimary(i, id)
			}
		}
	}
}

// without returns a copy of a list without the matching nodes.
func without(ids []uint8, match func(uint8) bool) []uint8 {
	return slices.DeleteFunc(slices.Clone(ids), match)
}
