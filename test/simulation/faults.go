package simulation

import (
	"math/rand/v2"
	"slices"
	"time"
)

// faults is the table of what goes wrong. Unless the plan stays within the guarantees, faults are not limited to what the cluster
// survives: the model decides what each one permits. Only the metadata is never destroyed, because that ends the cluster.
var faults = []row{
	{name: "kill", weight: 4, outage: true, run: kill},
	{name: "shutdown", weight: 2, outage: true, run: shutDown},
	{name: "hang", weight: 3, outage: true, run: hang},
	{name: "isolation", weight: 3, outage: true, needs: severalNodes, run: isolate},
	{name: "link cut", weight: 3, outage: true, needs: severalNodes, run: cutLink, sometimes: []string{"one way", "rejected"}},
	{name: "slow network", weight: 2, needs: severalNodes, run: slowNetwork},
	{name: "connection resets", weight: 2, run: resetConnections},
	{name: "clock step", weight: 3, run: stepClock, sometimes: []string{"while down"}},
	{name: "wrong time server", weight: 3, run: stepAllClocks},
	{name: "paused client", weight: 1, run: pauseClient},
	{name: "killed client", weight: 1, run: killClient},

	{name: "power loss", weight: 3, damages: true, run: losePower, sometimes: []string{"on all nodes"}},
	{name: "lost disk", weight: 3, damages: true, needs: severalNodes, run: loseDisk},
	{name: "lost disks", weight: 3, damages: true, needs: func(c Cluster) bool { return c.Nodes > 2 }, run: loseTwoDisks},
	{name: "old volume", weight: 2, damages: true, needs: severalNodes, run: restoreOldVolume},
	{name: "missing directory", weight: 2, damages: true, run: loseDirectory},
	{
		name: "corruption", weight: 4, damages: true, masks: true, run: corruptFile,
		sometimes: []string{"metadata", "flipped bit", "bad sector", "truncation"},
	},
	{name: "failing disk", weight: 4, damages: true, masks: true, run: corruptLogs},
	{name: "bit rot", weight: 3, damages: true, masks: true, needs: severalNodes, run: rotOldData, sometimes: []string{"then a shrink"}},
	{
		name: "damaged coordinator", weight: 2, exceeds: true, masks: true, run: damageCoordinator,
		sometimes: []string{"corrupt record", "missing"},
	},
	{name: "I/O errors", weight: 4, run: failOperations, sometimes: []string{"read", "flush"}},
	{name: "unreadable files", weight: 3, run: failReads},
	{name: "full disk", weight: 2, run: fillDisk},
	{name: "slow disk", weight: 2, run: slowDisk},
	{name: "failing audit file", weight: 1, run: failAuditFile},
}

func kill(s *step) bool {
	defer s.killPeers(s.node)()
	defer s.node.kill()()
	s.last()
	return true
}

// killPeers kills one or all of the other nodes if the plan asks for that, as the failure of a rack or a site would. Call release once
// the targets have restarted: it leaves them alone for a while.
func (s *step) killPeers(targets ...*node) (release func()) {
	peers := slices.DeleteFunc(s.members(), func(n *node) bool { return slices.Contains(targets, n) })
	if s.PeersDown == 0 || len(peers) == 0 {
		return func() {}
	}
	if oneIn(s.rng, 3) {
		peers = []*node{pick(s.rng, peers...)}
	}
	var releases []func()
	for _, n := range peers {
		releases = append(releases, n.kill())
	}
	return func() {
		s.rec.saw(startedAlone)
		sleep(s.ctx, s.PeersDown.duration())
		for _, release := range releases {
			release()
		}
	}
}

func shutDown(s *step) bool {
	defer s.node.stop()()
	s.last()
	return true
}

// hang keeps the node's connections open, but nothing arrives. Unlike those of a stopped process, its timers keep running.
func hang(s *step) bool {
	n := s.node
	n.outages.Add(1)
	defer n.outages.Add(-1)
	s.net.Freeze(n.host, n.hangs.Add(1) > 0)
	s.last()
	s.net.Freeze(n.host, n.hangs.Add(-1) > 0)
	return true
}

// isolate cuts the node off from its peers. Clients still reach it.
func isolate(s *step) bool {
	s.node.outages.Add(1)
	defer s.node.outages.Add(-1)
	for i := range maxNodes {
		if host := nodeHost(i); host != s.node.host {
			defer s.cut(s.node.host, host)()
			defer s.cut(host, s.node.host)()
		}
	}
	s.last()
	return true
}

// cutLink separates two nodes. The target counts as out of service: the others have a quorum without it.
func cutLink(s *step) bool {
	other := s.otherNode()
	if other == nil {
		return false
	}
	s.log("step", "the link from %s to %s is cut", s.node.name, other.name)
	s.node.outages.Add(1)
	defer s.node.outages.Add(-1)
	other.impaired.Add(1)
	defer other.impaired.Add(-1)
	switch {
	case oneIn(s.rng, 2):
		s.saw("one way")
		defer s.cut(s.node.host, other.host)()
	case oneIn(s.rng, 2) && !s.links.rejected.Swap(true):
		s.saw("rejected")
		defer s.links.rejected.Store(false)
		s.net.Reject(s.node.host, other.host, true)
		defer s.net.Reject(s.node.host, other.host, false)
	default:
		defer s.cut(s.node.host, other.host)()
		defer s.cut(other.host, s.node.host)()
	}
	s.last()
	return true
}

func slowNetwork(s *step) bool {
	most := time.Millisecond + upTo(s.rng, 200*time.Millisecond)
	for _, other := range s.members() {
		s.net.SlowDown(s.node.host, other.host, most)
		defer s.net.SlowDown(s.node.host, other.host, 0)
	}
	s.last()
	return true
}

func resetConnections(s *step) bool {
	for range 1 + s.rng.IntN(5) {
		s.net.ResetSome(s.node.host, s.rng)
		sleep(s.ctx, upTo(s.rng, 300*time.Millisecond))
	}
	return true
}

func wrongClock(rng *rand.Rand) (skew time.Duration) {
	return pick(rng, 5*time.Second, 10*time.Minute, 8*day, 400*day) * pick[time.Duration](rng, -1, 1)
}

// stepClock sets the node's wall clock wrong, and corrects it later.
func stepClock(s *step) bool {
	n := s.node
	skew := s.permitSkew(wrongClock(s.rng))
	if skew == 0 || !n.skew.CompareAndSwap(0, int64(skew)) {
		return false
	}
	s.log(n.name, "has its clock stepped by %v", skew)
	defer s.history.ClockWrong(skew)()
	if oneIn(s.rng, 2) {
		s.saw("while down")
		n.kill()()
	}
	s.last()
	n.skew.Store(0)
	sleep(s.ctx, time.Second) // for the node to notice
	return true
}

// stepAllClocks sets the wall clocks of all nodes wrong by the same number of days, and corrects them later.
func stepAllClocks(s *step) (stepped bool) {
	skew := s.permitSkew(pick[time.Duration](s.rng, -8, 8, 400) * 24 * time.Hour)
	if skew == 0 {
		return false
	}
	s.log("step", "all clocks are stepped by %v", skew)
	defer s.history.ClockWrong(skew)()
	defer sleep(s.ctx, time.Second) // for the nodes to notice the correction
	for _, n := range s.members() {
		if n.skew.CompareAndSwap(0, int64(skew)) {
			defer n.skew.Store(0)
			stepped = true
		}
	}
	s.last()
	return stepped
}

// cut drops the packets from one host to another until heal is called. Cuts may overlap.
func (w *world) cut(from, to string) (heal func()) {
	add := func(n int) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.cuts[[2]string{from, to}] += n
		w.net.Cut(from, to, w.cuts[[2]string{from, to}] > 0)
	}
	add(1)
	return func() { add(-1) }
}
