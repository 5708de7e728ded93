package health

import (
	"slices"
	"time"
)

// Times are in ticks, of which an election timeout has ten.
const (
	hungTicks     = 10  // one wait of this length makes a disk hung
	stuckTicks    = 100 // one of this length does so even if most other disks are no faster; an overloaded disk stays below it
	slowTicks     = 3   // recurring waits of this length make it slow
	sustainTicks  = 10  // how long they must recur
	recoveryTicks = 100 // how long a disk counts as slow after its last fault
	windowTicks   = 8   // how long a wait or a probe is remembered
	doubtTicks    = 5   // an operation in the background that takes this long starts the probes

	// ReportTicks is the longest pause between two reports of a node.
	ReportTicks = 5
	expiryTicks = 4 * ReportTicks

	// slowFactor is how many times longer than its peers a node must wait for its disk.
	slowFactor = 8
	// successors is how many other nodes it takes to continue a group of three replicas.
	successors = 2
)

// Sample is the state of a node's disk at one tick. Ages are in whole ticks.
type Sample struct {
	Awaited int // age of the oldest operation that requests wait for, or of the probe
	Other   int // age of the oldest other operation
	Shards  int // for how long some shard has not taken a turn

	Probed    bool // a probe has succeeded since the last sample
	ProbeTime time.Duration
}

// Detector decides whether a node's disk is hung or slow, by comparing its latency with the reports of the other nodes.
//
// An idle disk has no latency. So as soon as one node waits for its disk, all nodes probe theirs, and only a peer whose probe succeeds
// counts as faster. If all disks are slow, no node finds such peers. A healthy cluster does not probe.
type Detector struct {
	tick  time.Duration
	now   int
	peers map[uint64]peerReport

	waits       [windowTicks]time.Duration
	probeTime   time.Duration // of the last probe
	probedUntil int
	probeUntil  int
	lagging     int // consecutive ticks for which the disk has been far slower than the others
	faultyUntil int
	faults      Condition
	// stuck makes the disk hung although the faster nodes may be a minority, since a group's quorum can be among them. Unlike the faults,
	// it ends with the wait: otherwise overloaded nodes would stay unfit beside a few idle ones.
	stuck bool
}

type peerReport struct {
	Report
	at int
}

// NewDetector returns a detector whose Tick is called at the given interval.
func NewDetector(tick time.Duration) *Detector {
	return &Detector{tick: tick, peers: map[uint64]peerReport{}}
}

// Receive records a peer's report.
func (d *Detector) Receive(peer uint64, r Report) { d.peers[peer] = peerReport{r, d.now} }

// Tick takes a sample, and returns the peers whose reports have expired.
func (d *Detector) Tick(s Sample) (silent []uint64) {
	d.now++
	if s.Probed {
		d.probeTime, d.probedUntil = s.ProbeTime, d.now+windowTicks
	}
	wait := d.currentWait(s)
	d.waits[d.now%windowTicks] = wait

	latency, faster := slices.Max(d.waits[:]), 0
	doubt := latency >= slowTicks*d.tick || s.Other >= doubtTicks || s.Shards >= slowTicks || d.faults != 0
	for peer, r := range d.peers {
		if d.now-r.at > expiryTicks {
			delete(d.peers, peer)
			silent = append(silent, peer)
			continue
		}
		doubt = doubt || r.Latency >= slowTicks*d.tick || r.Condition.Stalled()
		if r.Probed && d.now-r.at <= windowTicks && r.Latency <= latency/slowFactor {
			faster++
		}
	}
	if doubt {
		d.probeUntil = d.now + windowTicks
	}
	d.updateFaults(wait, latency, faster)
	d.stuck = wait >= stuckTicks*d.tick && (faster >= successors || d.stuck)
	return silent
}

// currentWait returns how long requests have been waiting for the disk.
func (d *Detector) currentWait(s Sample) time.Duration {
	// A late shard may only lack CPU time. The disk is to blame as far as one operation lasts as long, or the probe is slow too: a shard
	// writes for one group after the other, so short delays add up.
	blamed := s.Other
	switch {
	case d.now >= d.probedUntil:
	case d.probeTime >= slowTicks*d.tick:
		blamed = s.Shards
	case d.probeTime >= d.tick/2:
		blamed = max(blamed, slowTicks)
	}
	wait := time.Duration(max(s.Awaited, min(s.Shards, blamed))) * d.tick
	if s.Probed {
		// The samples have covered a long probe. Its own time could include a pause of the process.
		wait = max(wait, min(s.ProbeTime, slowTicks*d.tick))
	}
	return wait
}

// updateFaults needs a majority of the nodes to be faster for a new fault. One faster peer keeps it, so that a failure of another node does
// not pass for a recovery.
func (d *Detector) updateFaults(wait, latency time.Duration, faster int) {
	outpaced := 2*faster > len(d.peers)+1 || d.faults != 0 && faster > 0
	if d.lagging++; !outpaced || latency < slowTicks*d.tick {
		d.lagging = 0
	}
	// Only a current wait makes a disk hung. Peers that have just started do not remember that all disks were slow.
	hung := wait >= hungTicks*d.tick || d.faults == DiskHung && latency >= hungTicks*d.tick
	switch {
	case hung && outpaced:
		d.faults, d.faultyUntil = DiskHung, d.now+recoveryTicks
	case d.lagging >= sustainTicks && wait >= slowTicks*d.tick: // not just the memory of one long wait
		d.faults, d.faultyUntil = DiskSlow, d.now+recoveryTicks
	case d.now < d.faultyUntil:
		d.faults = DiskSlow
	default:
		d.faults = 0
	}
}

// NearlyStuck reports whether a peer has waited so long that it may be about to report a hung disk. No transfer may rely on its vote
// then, since nodes on shared storage begin to wait at different times.
func (d *Detector) NearlyStuck(r Report) bool { return r.Latency >= stuckTicks/2*d.tick }

// Probing reports whether the node should probe its disk, and report at every tick.
func (d *Detector) Probing() bool { return d.now < d.probeUntil && len(d.peers) > 0 }

// Report returns the result of the last tick. Its condition is DiskHung, DiskSlow or 0.
func (d *Detector) Report() Report {
	condition := d.faults
	if d.stuck {
		condition = DiskHung
	}
	return Report{Condition: condition, Probed: d.now < d.probedUntil, Latency: slices.Max(d.waits[:])}
}
