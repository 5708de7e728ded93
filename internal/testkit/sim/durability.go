package sim

import (
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/testkit/olddir"
)

// The workload of durability switches groups between caching and flushing their writes, and upgrades nodes from release 0.7.0, while any
// number of nodes lose power. It runs on the catalog and the state machine of the membership changes, but moves nothing.

// durabilityFaults are the faults beside the power failures during a switch or an upgrade. None of them destroys flushed data.
var durabilityFaults = []string{
	"kill", "kill", "power", "blackout", "restart", "pause", "slow disk", "isolation", "cut", "loss", "transfers",
}

// switches is the operator, and what each replica has promised.
type switches struct {
	*moves

	topics   map[replica.GroupID]*switchedTopic
	old      map[*node]bool // it has release 0.7.0 installed, which caches all writes
	ranOld   map[*node]bool // its directory was last used by that release
	refusing map[*node]bool // its disk fails all changes to the caching marks
}

// switchedTopic is the config of one group.
type switchedTopic struct {
	persisted bool // in the catalog
	confirmed bool // persisted is true, and has been in effect on a majority
	replicas  map[*node]*switchedReplica

	newest  acknowledged         // the zero value = none
	durable map[int]acknowledged // the writes that must survive, by their number
}

// acknowledged is a write whose outcome a client knows.
type acknowledged struct {
	count       int
	term, chain uint64
	failures    int // cluster.powerFailures at that time
}

// switchedReplica outlives the processes of its node.
type switchedReplica struct {
	persisted bool // as the node has learned it
	flushes   bool // the replica has reported that this is in effect, and was not suspect then

	term, index uint64 // of its newest acknowledgement to a leader
}

// RunDurability simulates switches and upgrades under faults. Raft's randomness has to be seeded by the caller.
func RunDurability(seed uint64) *Result {
	w := newWorld(seed)
	w.journaled = seed%2 == 0
	m := newMoves(w, [...]int{3, 3, 4, 5}[w.rng.IntN(4)])
	m.lossy = true
	m.c.persisted = true // which permits every power failure
	s := &switches{
		moves: m, topics: map[replica.GroupID]*switchedTopic{}, old: map[*node]bool{}, ranOld: map[*node]bool{}, refusing: map[*node]bool{},
	}
	m.refuse = s.refuseOperation
	m.switches = s
	return m.c.result(seed, func() {
		for i := range uint32(4) {
			s.addTopic(replica.PartitionGroup(1, i))
		}
		for _, n := range m.c.nodes {
			s.old[n] = true
		}
		m.start()
		s.keepFailing()
		w.every(5*time.Millisecond, s.observe)
		for _, n := range m.c.nodes {
			w.run(w.now + w.between(time.Second, 3*time.Second))
			s.upgrade(n)
		}
		for _, g := range m.groups {
			s.keepSwitching(g)
		}
		w.run(w.now + 40*time.Second)
		m.endFaults()
		m.settle()
		s.checkSurvivors()
	})
}

func (s *switches) addTopic(id replica.GroupID) {
	t := &switchedTopic{persisted: true, replicas: map[*node]*switchedReplica{}, durable: map[int]acknowledged{}}
	for _, n := range s.c.nodes {
		t.replicas[n] = &switchedReplica{persisted: true}
	}
	s.topics[id] = t
	voters := s.c.ids()
	if s.c.w.chance(3) {
		voters, _ = s.pickNodes(1)
	}
	s.writeInBursts(s.addGroup(id, voters...))
}

// writeInBursts leaves many pauses, because the flush of a write also flushes the earlier ones.
func (s *switches) writeInBursts(g *movedGroup) {
	w := s.c.w
	pause := 20 * time.Millisecond
	if w.chance(15) {
		pause = time.Second
	}
	w.after(w.between(0, pause), func() {
		if !s.c.calm {
			s.write(g)
			s.writeInBursts(g)
		}
	})
}

func (s *switches) keepFailing() {
	c, w := s.c, s.c.w
	w.after(w.between(0, 6*time.Second), func() {
		if c.calm {
			return
		}
		defer s.keepFailing()
		n := c.nodes[w.rng.IntN(len(c.nodes))]
		name := durabilityFaults[w.rng.IntN(len(durabilityFaults))]
		f := faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == name })]
		if n.up() && !n.paused && f.strike(n) {
			c.faults++
			w.say("fault", "%s of node %d", name, n.id)
		}
	})
}

// upgrade ends a node's process in any way, and starts the new release.
func (s *switches) upgrade(n *node) {
	w := s.c.w
	w.say("operator", "upgrades %v", n)
	start := func() {
		s.old[n] = false
		n.restart()
		s.failSoon(n)
	}
	switch {
	case !n.up():
	case w.chance(4):
		n.cutPower()
	case !n.paused && w.chance(4):
		n.stop(start)
		w.run(w.now + 2*time.Second)
		if !s.old[n] {
			return
		}
		n.died("in its shutdown")
	default:
		n.died("for its upgrade")
	}
	start()
}

// keepSwitching changes a group's config, often before the last change is in effect. Each node learns of it late.
func (s *switches) keepSwitching(g *movedGroup) {
	w, t := s.c.w, s.topics[g.id]
	pause := [...]time.Duration{20 * time.Millisecond, 4 * time.Second, 8 * time.Second}[w.rng.IntN(3)]
	w.after(w.between(0, pause), func() {
		if s.c.calm {
			return
		}
		t.persisted = !t.persisted
		t.confirmed = false
		w.say("operator", "sets persisted to %t for group %s", t.persisted, g.id)
		for _, n := range s.c.nodes {
			delay := [...]time.Duration{time.Millisecond, 20 * time.Millisecond, time.Second}[w.rng.IntN(3)]
			w.after(w.between(0, delay), func() { s.learn(n, g) })
		}
		s.keepSwitching(g)
	})
}

func (s *switches) learn(n *node, g *movedGroup) {
	t := s.topics[g.id]
	own := t.replicas[n]
	own.persisted = t.persisted
	own.flushes = own.flushes && own.persisted
	r := s.replica(g, n)
	if r == nil {
		return
	}
	r.group.SetPersisted(own.persisted)
	n.stir()
	if s.c.w.chance(2) { // it meets the switch
		s.write(g)
	}
	switch s.c.w.rng.IntN(4 * len(s.c.nodes)) {
	case 0, 1:
		s.failSoon(n)
	case 2:
		s.refuseMarks(n)
	}
}

// refuseMarks keeps a node from storing its caching marks for a while, in which it may fail.
func (s *switches) refuseMarks(n *node) {
	w := s.c.w
	if s.c.calm {
		return
	}
	n.say("cannot store its marks")
	s.refusing[n] = true
	n.until(w.between(0, time.Second), func() { s.refusing[n] = false })
	n.later(w.between(0, 500*time.Millisecond), func() { s.failSoon(n) })
}

func (s *switches) refuseOperation(n *node, op vfs.Op) error {
	if s.refusing[n] && op.Kind.Changes() && strings.HasPrefix(op.Name, dataDir+"/suspects.meta") {
		return syscall.EIO
	}
	return nil
}

// failSoon lets one of a node's next file operations be the last one. The node is killed, or loses power: alone, with a majority, or with
// all others.
func (s *switches) failSoon(n *node) {
	w := s.c.w
	if s.c.calm || !n.up() {
		return
	}
	count := [...]int{0, 1, len(s.c.nodes)/2 + 1, len(s.c.nodes)}[w.rng.IntN(4)]
	n.disk.changes = 1 + w.rng.IntN(16)
	n.disk.dies = func() {
		s.c.faults++
		if count == 0 {
			n.died("in the middle of a write")
			w.after(w.between(0, 100*time.Millisecond), n.restart)
		}
		for i := range count {
			victim := s.c.nodes[(int(n.id)-1+i)%len(s.c.nodes)]
			victim.cutPower()
			w.after(w.between(0, time.Second), victim.restart)
		}
	}
}

// prepare runs before a node's process starts.
func (s *switches) prepare(n *node) error {
	if s.ranOld[n] {
		err := olddir.Rewrite(n.disk.mem, dataDir)
		if err != nil {
			return err
		}
	}
	s.ranOld[n] = s.old[n]
	return nil
}

// observe confirms a switch as route.AwaitDurability does. That makes the newest acknowledged write durable, and with it all before.
func (s *switches) observe() {
	for _, g := range s.groups {
		t, switched := s.topics[g.id], 0
		for _, n := range s.c.nodes {
			r := s.replica(g, n)
			if r != nil && !r.group.Suspect() && r.group.AwaitPersisted(doNotWait, true) == nil {
				t.replicas[n].flushes = true
				switched++
			}
		}
		if !t.persisted || t.confirmed || switched <= len(g.founders)/2 {
			continue
		}
		s.c.w.say("operator", "group %s is durable", g.id)
		t.confirmed = true
		if t.newest.count > 0 && t.newest.failures == s.c.powerFailures {
			t.durable[t.newest.count] = t.newest
		}
	}
}

// applied checks a write. The state is a hash chain, so a later term that lacks a durable write differs from there on.
func (s *switches) applied(r *movedReplica, term uint64, answered bool) {
	t := s.topics[r.g.id]
	want, durable := t.durable[r.count]
	if durable && term >= want.term && r.chain != want.chain {
		r.n.w.fail("group %s: write %d was durable, but %v has applied another one", r.g.id, r.count, r.n)
	}
	if !answered {
		return
	}
	t.newest = acknowledged{count: r.count, term: term, chain: r.chain, failures: s.c.powerFailures}
	if t.confirmed {
		t.durable[r.count] = t.newest
	}
}

// sent notes what a follower acknowledges. One that is suspect promises nothing.
func (s *switches) sent(n *node, id replica.GroupID, m *raftpb.Message) {
	g := n.group(id)
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() || m.Context != nil || g == nil || g.Suspect() {
		return
	}
	own := s.topics[id].replicas[n]
	own.term = m.GetTerm()
	own.index = m.GetIndex()
}

// logged notes that a replica has taken a torn write for corruption. It cannot tell them apart if only a few bytes of the record lie in
// the sector that was lost, and is rightly suspect then.
func (s *switches) logged(n *node, id replica.GroupID, message string) {
	if strings.HasPrefix(message, "log tail is corrupt") {
		s.topics[id].replicas[n].flushes = false
	}
}

// checkStart demands that a replica has all that it has acknowledged, or is suspect. One that flushed its writes must not be suspect.
func (s *switches) checkStart(r *movedReplica) {
	own, st := s.topics[r.g.id].replicas[r.n], r.group.Status()
	switch {
	case r.group.Suspect() && own.flushes:
		r.n.w.fail("group %s: %v had flushed its writes, but is suspect", r.g.id, r.n)
	case r.group.Suspect():
		own.index = 0
	case st.Term <= own.term && st.LastIndex < own.index: // a later leader may have replaced the entries
		r.n.w.fail("group %s: %v has acknowledged index %d, and is not suspect, but its log ends at %d", r.g.id, r.n, own.index, st.LastIndex)
	}
}

// checkSurvivors finds the durable writes that were lost, and that no others have replaced.
func (s *switches) checkSurvivors() {
	for _, g := range s.groups {
		newest := 0
		for count := range s.topics[g.id].durable {
			newest = max(newest, count)
		}
		leader := s.leader(g)
		if leader != nil && leader.count < newest {
			s.c.w.fail("group %s has %d writes, but %d were durable", g.id, leader.count, newest)
		}
	}
}
