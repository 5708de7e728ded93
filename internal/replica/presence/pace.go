package presence

import (
	"slices"
	"time"
)

// The slots of the backlogs are a congestion window. The signal of congestion is a late tick, of this shard or of a peer's.

const (
	// MaxSlots is how many groups of a backlog can be in progress at a time.
	MaxSlots = 256
	// InitialSlots is the size of the first burst, before the shard knows what an election costs.
	InitialSlots = 32
	// minSlots keeps a backlog moving on a shard that is always late.
	minSlots = 8
	// awakePerSlot raises that minimum on a shard that clients have saturated, to a small share of the groups that are awake anyway.
	awakePerSlot = 16
	// A punctual tick adds one slot for every slotsPerStep, and at least minStep.
	slotsPerStep = 8
	minStep      = 4
	// overdueTicks is the gap between two pings from which their sender counts as late.
	overdueTicks = 3
	// stalledTicks is for how long the slots may grow although none has finished its work.
	stalledTicks = 3
)

// pace decides how many slots each backlog of a shard has.
type pace struct {
	slots int
	// slowStart lasts until a tick is delayed, or until MaxSlots. Meanwhile each election adds a slot, and each tick doubles them.
	slowStart bool
	strained  bool // a shard was late in the last tick, or a ping is overdue
	peerLate  bool // an overdue ping has arrived since the last tick
	stalled   int  // ticks with a backlog since a group has last finished in its slot
}

// load is what a shard has observed in one tick.
type load struct {
	late       bool // it has missed a tick
	delayed    bool // the tick has had to wait for half of its period
	overdue    bool // it is waiting for a ping of a peer that is not down yet
	stalled    bool // groups have waited for stalledTicks, and none has finished
	backlogged bool
	held       int // slots, in the backlog that has the most
	awake      int // groups
}

func newPace() pace { return pace{slots: InitialSlots, slowStart: true} }

// tick adapts the slots. A missing ping only stops their growth: the death of a node must not slow down its own failover.
// They also stop growing while no work finishes, since a peer that seems to be down may only be too slow for them.
func (p *pace) tick(l load) {
	late := l.late || p.peerLate
	p.peerLate = false
	p.strained = late || l.overdue
	switch {
	case late:
		p.slots /= 2
		p.slowStart = false
	case l.delayed:
		p.slowStart = false
	case l.overdue, l.stalled:
	case !l.backlogged: // unused slots say nothing about the shard's capacity
		p.slots = max(InitialSlots, l.held)
		p.slowStart = true
	case p.slowStart:
		p.slots *= 2
	default:
		p.slots += max(minStep, p.slots/slotsPerStep)
	}
	p.slots = min(MaxSlots, max(p.slots, minSlots, l.awake/awakePerSlot))
	p.endSlowStartAtMax()
}

func (p *pace) endSlowStartAtMax() { p.slowStart = p.slowStart && p.slots < MaxSlots }

// elected is called when a group with a slot has found a leader while others wait.
func (p *pace) elected() {
	if p.slowStart {
		p.slots = min(MaxSlots, p.slots+1)
	}
}

// Pace must precede Tick. delay is how late the tick runs, and awake the number of groups that have raft's clock.
func (t *Table) Pace(delay time.Duration, awake int) {
	l := load{late: delay >= t.cfg.Tick, delayed: delay >= t.cfg.Tick/2, awake: awake, backlogged: t.Backlogged()}
	for _, n := range t.nodes {
		l.overdue = l.overdue || slices.ContainsFunc(n.from, incoming.overdue)
	}
	for i := range t.backlogs {
		l.held = max(l.held, len(t.backlogs[i].holders))
	}
	t.pace.stalled++
	if !l.backlogged {
		t.pace.stalled = 0
	}
	l.stalled = t.pace.stalled > stalledTicks
	t.pace.tick(l)
}

func (in incoming) overdue() bool { return in.ever && !in.down && in.silent >= overdueTicks }
