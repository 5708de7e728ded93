package presence

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

// crowd is a shard with many groups that find no leader unless the test gives them one. Its slots stay at InitialSlots between elections.
type crowd struct {
	table   *Table
	now     time.Duration
	members []*crowdMember
}

type crowdMember struct {
	Replica // nil: the backlogs call only the methods below
	g       Group
	leader  uint64
}

func (m *crowdMember) State() State {
	return State{Active: true, Eligible: true, Leader: m.leader, MayWait: m.leader == 0}
}

func (*crowdMember) Woken() {}

func (m *crowdMember) elect() {
	m.leader = 2
	m.g.Elected()
}

func newCrowd(groups int) *crowd {
	c := &crowd{now: time.Hour}
	c.table = New(c.now, Config{Node: 1, Shard: 1, Shards: 1, Tick: testTick, ElectionTicks: 10, Logger: slog.New(slog.DiscardHandler)})
	for i := range groups {
		m := &crowdMember{}
		c.table.Add(&m.g, testGroup+group.ID(i), m)
		m.g.Configure([]uint64{1, 2, 3}, nil, nil)
		c.members = append(c.members, m)
	}
	return c
}

// tick is one of the shard, after a round of the given length.
func (c *crowd) tick(round time.Duration) {
	c.now += round
	for _, m := range c.members {
		if !m.g.Dormant() {
			m.g.AwaitSlot(c.now)
		}
	}
	c.table.Tick(c.now, 1)
}

// campaigning lists the groups that have a clock and no leader.
func (c *crowd) campaigning() (indexes []int) {
	for i, m := range c.members {
		if !m.g.Dormant() && m.leader == 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func TestLeaderlessGroupsTakeTurns(t *testing.T) {
	c := newCrowd(3 * InitialSlots)
	turns := make([]int, len(c.members))
	for range 6 * 9 {
		c.tick(testTick)
		awake := c.campaigning()
		if len(awake) != InitialSlots {
			t.Fatalf("%d groups have a clock", len(awake))
		}
		for _, i := range awake {
			turns[i]++
		}
	}
	if least, most := slices.Min(turns), slices.Max(turns); least < 17 || most > 19 {
		t.Errorf("the groups had between %d and %d ticks, want two turns of 9", least, most)
	}
}

func TestSlotIsKeptWhileNobodyWaits(t *testing.T) {
	c := newCrowd(InitialSlots)
	for range 50 {
		c.tick(testTick)
		if awake := len(c.campaigning()); awake != InitialSlots {
			t.Fatalf("%d groups have a clock", awake)
		}
	}
}

func TestLongRoundsEndNoSlot(t *testing.T) {
	c := newCrowd(2 * InitialSlots)
	c.tick(testTick)
	first := c.campaigning()
	for range 5 {
		c.tick(10 * time.Second)
		if now := c.campaigning(); !slices.Equal(now, first) {
			t.Fatalf("groups %v have the slots of %v", now, first)
		}
	}
}

func TestCatchUpKeepsItsSlotLongerUnderStrain(t *testing.T) {
	for strained, want := range map[bool]int{false: 27, true: 27 * strainedSlowdown} {
		c := newCrowd(InitialSlots + 1)
		for _, m := range c.members {
			m.g.Opened(c.now, false, false)
		}
		c.table.pace.strained = strained
		ticks := 0
		for ; c.members[InitialSlots].g.Dormant() && ticks < 1000; ticks++ {
			c.tick(testTick)
		}
		if ticks != want {
			t.Errorf("strained=%v: the next group had its turn after %d ticks, want %d", strained, ticks, want)
		}
	}
}

func TestGroupInUseKeepsItsPriority(t *testing.T) {
	for name, use := range map[string]func(*Group, time.Duration){"entry": (*Group).NoteEntry, "request": (*Group).NoteRequest} {
		t.Run(name, func(t *testing.T) {
			c := newCrowd(20 * InitialSlots)
			inUse := c.members[18*InitialSlots:] // twice as many as have slots, so these expire
			for _, m := range inUse {
				use(&m.g, c.now)
			}
			last := inUse[len(inUse)-1]
			ticks := 0
			c.tick(testTick)
			for range 6 * 9 {
				c.tick(writtenFor / 10)
				if !last.g.Dormant() {
					ticks++
				}
			}
			if ticks < 3*9 {
				t.Errorf("it had a clock for %d ticks of %d", ticks, 6*9)
			}
			if kind := last.g.electionBacklog(c.now + requestedFor); kind != idle {
				t.Errorf("it stays in backlog %d", kind)
			}
		})
	}
}

func TestRequestOvertakesTheBacklog(t *testing.T) {
	c := newCrowd(4 * InitialSlots)
	for _, m := range c.members[:2*InitialSlots] {
		m.g.NoteEntry(c.now)
	}
	c.tick(testTick)
	for _, m := range []*crowdMember{c.members[2*InitialSlots-1], c.members[4*InitialSlots-1]} {
		if !m.g.Dormant() {
			t.Fatal("the last group of a backlog has a slot")
		}
		m.g.Prioritize(c.now)
		if m.g.Dormant() {
			t.Error("a requested group waits")
		}
	}
}

// A node with CPU time to spare reaches MaxSlots within the first tick.
func TestFinishedElectionsOpenSlotsAtOnceInSlowStart(t *testing.T) {
	c := newCrowd(4 * MaxSlots)
	c.tick(testTick)
	for _, want := range []int{32, 64, 128, 256} {
		awake := c.campaigning()
		if len(awake) != want {
			t.Fatalf("%d elections, want %d", len(awake), want)
		}
		for _, i := range awake {
			c.members[i].elect()
		}
		c.table.Refill(c.now)
	}
	if awake := len(c.campaigning()); awake != 0 {
		t.Errorf("%d elections have begun before the next tick", awake)
	}
}

// The votes for a candidate may arrive after its slot has expired.
func TestElectedGroupGetsItsClockBack(t *testing.T) {
	c := newCrowd(InitialSlots + 1)
	c.tick(testTick)
	last := c.members[InitialSlots]
	last.elect()
	if last.g.Dormant() {
		t.Error("it is still dormant")
	}
}

func TestRestartedNodeIsNotToldOfItsFormerFollowers(t *testing.T) {
	s := newScene(t)
	s.do([]string{"nodes", "3"})
	s.do([]string{"tick", "4"})
	s.do([]string{"kill", "1"})
	s.do([]string{"start", "1"})
	if awake := s.nodes[1].table.node(1).awake; len(awake) > 0 {
		t.Errorf("each answer names %d groups, which that node will never acknowledge", len(awake))
	}
}

func TestSlotsGrowOnlyWhileWorkFinishes(t *testing.T) {
	c := newCrowd(4 * MaxSlots)
	c.table.pace.slowStart = false
	slotsAfter := func(ticks int) int {
		for range ticks {
			c.tick(testTick)
			c.table.Pace(0, 0)
		}
		return c.table.pace.slots
	}
	stalled := slotsAfter(stalledTicks)
	if slots := slotsAfter(30); slots != stalled {
		t.Fatalf("the slots have grown from %d to %d without an election", stalled, slots)
	}
	c.members[c.campaigning()[0]].elect()
	if slots := slotsAfter(1); slots <= stalled {
		t.Errorf("%d slots after an election", slots)
	}
}
