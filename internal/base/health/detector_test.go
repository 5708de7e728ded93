package health

import (
	"slices"
	"testing"
	"time"
)

const (
	tick  = 100 * time.Millisecond
	fast  = time.Millisecond
	never = time.Hour
)

// node is a detector with a disk on which every operation takes delay.
type node struct {
	*Detector
	delay       time.Duration
	busy, dead  bool
	load, probe time.Duration // ages of the running operations
	probing     bool
	background  Sample
	seen        Condition
}

type nodes []*node

// newNodes returns a cluster in which only the first node has traffic.
func newNodes(delays ...time.Duration) (all nodes) {
	for i, d := range delays {
		all = append(all, &node{Detector: NewDetector(tick), delay: d, busy: i == 0})
	}
	return all
}

func (all nodes) pass(d time.Duration) {
	for range d / tick {
		for id, n := range all {
			if n.dead {
				continue
			}
			n.step()
			for _, peer := range all {
				if r, ok := DecodeReport(n.Report().Append(nil)); ok && peer != n {
					peer.Receive(uint64(id), r)
				}
			}
		}
	}
}

func (n *node) step() {
	s := n.background
	if n.load += tick; !n.busy || n.load >= n.delay {
		n.load = 0
	}
	if n.probe += tick; !n.probing || n.probe >= n.delay {
		s.Probed, s.ProbeTime, n.probe, n.probing = n.probing, n.delay, 0, false
	}
	s.Awaited = int(max(n.load, n.probe) / tick)
	n.Tick(s)
	n.probing = n.probing || n.Probing()
	n.seen |= n.Report().Condition
}

func (n *node) expect(t *testing.T, when string, want Condition) {
	t.Helper()
	if got := n.Report().Condition; got != want {
		t.Errorf("%s: %v, want %v", when, got, want)
	}
}

func TestDisksAreJudgedByComparison(t *testing.T) {
	const slow = 600 * time.Millisecond
	for _, tt := range []struct {
		name   string
		delays []time.Duration
		want   []Condition // of the first nodes; the others are healthy
	}{
		{"one hangs", []time.Duration{never, fast, fast}, []Condition{DiskHung}},
		{"one crawls", []time.Duration{slow, fast, fast}, []Condition{DiskSlow}},
		{"one hangs among slow ones", []time.Duration{never, slow, slow}, []Condition{DiskHung}},
		{"two of five hang", []time.Duration{never, never, fast, fast, fast}, []Condition{DiskHung, DiskHung}},
		{"two of four hang", []time.Duration{never, never, fast, fast}, []Condition{DiskHung, DiskHung}},
		{"three of five hang", []time.Duration{never, never, never, fast, fast}, []Condition{DiskHung, DiskHung, DiskHung}},
		{"three crawl beside two new nodes", []time.Duration{5 * slow, 7 * slow, 9 * slow, fast, fast}, nil},
		{"one is slower, but fast enough", []time.Duration{tick, fast, fast}, nil},
		{"all crawl", []time.Duration{3 * slow, slow, 2 * slow}, nil},
		{"all hang", []time.Duration{never, never, never}, nil},
		{"a majority hangs", []time.Duration{never, never, fast}, nil},
		{"one of two hangs", []time.Duration{never, fast}, nil},
		{"the only one hangs", []time.Duration{never}, nil},
	} {
		all := newNodes(tt.delays...)
		all.pass(time.Minute)
		for i, n := range all {
			if want := slices.Concat(tt.want, make([]Condition, len(all)))[i]; n.seen != want || n.Report().Condition != want {
				t.Errorf("%s: node %d has been %v and is %v, want %v", tt.name, i, n.seen, n.Report().Condition, want)
			}
		}
	}
}

func TestFaultLastsUntilTheProbesAreFast(t *testing.T) {
	all := newNodes(never, fast, fast)
	sick := all[0]
	all.pass(time.Second)
	sick.expect(t, "after an election timeout", DiskHung)
	sick.busy, sick.delay = false, 500*time.Millisecond
	all.pass(time.Minute)
	sick.expect(t, "without traffic", DiskSlow)
	all[2].dead = true
	all.pass(time.Minute)
	sick.expect(t, "after a peer has failed", DiskSlow)
	sick.delay = fast
	all.pass(9 * time.Second)
	sick.expect(t, "soon after the repair", DiskSlow)
	all.pass(4 * time.Second)
	sick.expect(t, "after the recovery time", 0)
	if sick.Probing() || all[1].Probing() {
		t.Error("healthy nodes keep probing")
	}
}

// New nodes beside overloaded ones must get replicas, and no move starts while a node has a fault.
func TestFaultOfAMajorityEndsWithTheWait(t *testing.T) {
	all := newNodes(never, never, never, fast, fast)
	all.pass(11 * time.Second)
	all[4].dead = true
	all.pass(time.Minute)
	for _, n := range all[:3] {
		n.expect(t, "during the wait", DiskHung)
		n.delay = 600 * time.Millisecond
	}
	all.pass(2 * tick)
	for _, n := range all[:3] {
		n.expect(t, "with slow progress", 0)
	}
}

func TestOnlyWaitsOfRequestsCount(t *testing.T) {
	for name, tt := range map[string]struct {
		sample Sample
		want   Condition
	}{
		"a long flush in the background": {Sample{Other: 50}, 0},
		"a shard that lacks CPU time":    {Sample{Shards: 50}, 0},
		"a shard inside a write":         {Sample{Other: 50, Shards: 50}, DiskHung},
	} {
		all := newNodes(fast, fast, fast)
		all[0].background = tt.sample
		all.pass(5 * time.Second)
		all[0].expect(t, name, tt.want)
	}
}

func TestShortDelaysThatAddUpInAShardMakeADiskSlow(t *testing.T) {
	all := newNodes(80*time.Millisecond, fast, fast)
	all[0].background.Shards = 8
	all.pass(1500 * time.Millisecond)
	all[0].expect(t, "after 1.5 s", DiskSlow)
	all[0].delay, all[0].background.Shards = 4*tick, 12
	all.pass(5 * tick)
	all[0].expect(t, "with a shard that misses an election timeout", DiskHung)
}

func TestOneShortHiccupIsNoFault(t *testing.T) {
	all := newNodes(never, fast, fast)
	all.pass(900 * time.Millisecond)
	all[0].delay = fast
	if all.pass(time.Minute); all[0].seen != 0 {
		t.Errorf("the node has been %v", all[0].seen)
	}
}

func TestPastWaitIsNotComparedWithNewNodes(t *testing.T) {
	all := newNodes(never, never)
	all.pass(5 * time.Second)
	for _, n := range all {
		n.delay = fast
	}
	all = append(all, newNodes(fast, fast, fast)...)
	all.pass(time.Minute)
	for i, n := range all {
		if n.seen != 0 {
			t.Errorf("node %d has been %v", i, n.seen)
		}
	}
}

func TestPastWaitDoesNotTurnASlowDiskIntoAHungOne(t *testing.T) {
	all := newNodes(600*time.Millisecond, fast, fast)
	all.pass(time.Minute)
	all[0].expect(t, "at first", DiskSlow)
	all[1].delay = never
	all[2].delay = never
	all[1].busy = true
	all[2].busy = true
	all.pass(2 * time.Second)
	all[0].delay = never
	all.pass(5 * time.Second)
	for _, n := range all {
		n.delay = fast
	}
	all = append(all, newNodes(fast)...)
	all.pass(time.Minute)
	if all[0].seen != DiskSlow {
		t.Errorf("the node has been %v", all[0].seen)
	}
}

func TestReportsExpire(t *testing.T) {
	d := NewDetector(tick)
	d.Receive(7, Report{Condition: DiskFull})
	var silent []uint64
	for range 30 {
		silent = append(silent, d.Tick(Sample{})...)
	}
	if !slices.Equal(silent, []uint64{7}) {
		t.Errorf("silent peers: %v", silent)
	}
	if _, ok := DecodeReport(make([]byte, reportSize-1)); ok {
		t.Error("a short report was accepted")
	}
}

func TestNoTwoNodesAreFitterThanEachOther(t *testing.T) {
	for a := range Condition(64) {
		for b := range Condition(64) {
			if a.FitterThan(b) && (b.FitterThan(a) || !a.CanWrite()) || a == 0 && b != 0 && !a.FitterThan(b) {
				t.Errorf("%v against %v", a, b)
			}
		}
	}
}
