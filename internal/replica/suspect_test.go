package replica

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/recovery"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// doubtCluster is a copyCluster whose nodes present themselves to each other as over a real link, and whose machines can
// lose power.
type doubtCluster struct {
	*cluster
	bulk  *bulkNet
	boots map[uint64]string
}

func newDoubtCluster(t testing.TB, nodes int, mode func(*GroupConfig)) *doubtCluster {
	b := newBulkNet(t)
	d := &doubtCluster{bulk: b, boots: map[uint64]string{}}
	b.n = newNetwork(t, nodes)
	d.cluster = &cluster{t: t, net: b.n}
	d.mode = func(gc *GroupConfig) {
		gc.ControlBytes = 16 << 10
		if mode != nil {
			mode(gc)
		}
	}
	d.tune = func(cfg *Config) {
		cfg.Bulk = &bulkOf{b, cfg.NodeID}
		cfg.CheckpointBytes = 64 << 10
		if raceEnabled {
			cfg.ElectionTicks = 40 // a pause of the machine is no election
		}
		cfg.BootID = "boot-1" + d.boots[cfg.NodeID]
	}
	for id := uint64(1); id <= uint64(nodes); id++ {
		m := &member{id: id, fs: vfs.NewMem(id)}
		d.nodes = append(d.nodes, m)
	}
	for _, m := range d.nodes {
		d.boot(m)
	}
	return d
}

// filledCluster is three nodes with small segments that all have the same commands, and one of its followers; keep is that of withData.
func filledCluster(t testing.TB, commands int, keep uint64) (*doubtCluster, *filler, *member) {
	d := newDoubtCluster(t, 3, withData(16<<10, keep))
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(commands, 500)
	d.waitEqual(upTo(f.next))
	return d, f, d.others(l)[0]
}

// boot starts a node and links it with those that admit it, and that it admits.
func (d *doubtCluster) boot(n *member) {
	d.t.Helper()
	cfg := testConfig(n.fs)
	cfg.NodeID = n.id
	cfg.Transport = &wire{d.net, n.id}
	d.tune(&cfg)
	d.net.isolate(n.id, true)
	n.h = openHost(d.t, cfg)
	n.m = &listMachine{t: d.t}
	gc := groupConfig(5, n.m)
	gc.Voters = nil
	for _, m := range d.nodes {
		gc.Voters = append(gc.Voters, m.id)
	}
	d.mode(&gc)
	var err error
	n.g, err = n.h.StartGroup(d.t.Context(), gc)
	if err == nil || errors.Is(err, errCopyUnconfirmed) {
		d.connect(n)
	}
	if errors.Is(err, errCopyUnconfirmed) { // it can ask the others now
		n.g, err = n.h.StartGroup(d.t.Context(), gc)
	}
	if err != nil {
		d.t.Fatalf("node %d: %v", n.id, err)
	}
}

// connect links a node with all that run.
func (d *doubtCluster) connect(n *member) {
	d.net.mu.Lock()
	d.net.hosts[n.id] = n.h
	d.net.mu.Unlock()
	for _, o := range d.nodes {
		d.net.mu.Lock()
		other := d.net.hosts[o.id]
		d.net.mu.Unlock()
		if o != n && other != nil {
			d.link(n.h, other)
		}
	}
}

// link is what the hello does.
func (d *doubtCluster) link(a, b *Host) {
	d.t.Helper()
	for range 3 {
		outdated := false
		for _, side := range [][2]*Host{{a, b}, {b, a}} {
			presented := side[0].Self()
			if err := side[1].AdmitPeer(presented); errors.Is(err, nodedir.ErrOutdated) {
				outdated = true
				if err := side[0].Outdated(presented.Directory); err != nil {
					d.t.Fatal(err)
				}
			} else if err != nil {
				d.t.Fatal(err)
			}
		}
		if outdated {
			continue
		}
		d.net.mu.Lock()
		d.net.cut[[2]uint64{a.cfg.NodeID, b.cfg.NodeID}] = false
		d.net.cut[[2]uint64{b.cfg.NodeID, a.cfg.NodeID}] = false
		d.net.mu.Unlock()
		a.Connected(b.Self())
		b.Connected(a.Self())
		return
	}
	d.t.Fatal("nodes that never admit each other")
}

// powerOff stops a node as a machine that loses power does. seed chooses what is left; 0 = everything that was written.
func (d *doubtCluster) powerOff(n *member, seed uint64) {
	d.kill(n)
	if seed != 0 {
		n.fs = n.fs.CrashClone(seed)
	}
	d.boots[n.id] += "+"
}

func (d *doubtCluster) suspects() []uint64 {
	var out []uint64
	for _, n := range d.nodes {
		d.net.mu.Lock()
		up := d.net.hosts[n.id] != nil
		d.net.mu.Unlock()
		if up && n.g.Suspect() {
			out = append(out, n.id)
		}
	}
	return out
}

// waitCensus waits until a suspect has asked the others a few times.
func (d *doubtCluster) waitCensus(n *member, rounds int) {
	d.t.Helper()
	nonces := map[uint64]bool{}
	d.net.mu.Lock()
	d.net.watch = func(m *raftpb.Message) {
		if s, ok := side.Decode(m); ok && s.From == n.id && s.Kind == side.Inquire {
			nonces[s.Nonce] = true
		}
	}
	d.net.mu.Unlock()
	waitFor(d.t, "censuses", func() bool {
		d.net.mu.Lock()
		defer d.net.mu.Unlock()
		return len(nonces) >= rounds
	})
}

// TestPowerLossOfOne takes the power of each node in turn, with what was not flushed lost in many ways.
func TestPowerLossOfOne(t *testing.T) {
	for _, who := range []string{"follower", "leader"} {
		for seed := uint64(1); seed <= 4; seed++ {
			runInVirtualTime(t, fmt.Sprintf("%s %d", who, seed), func(t *testing.T) {
				d := newDoubtCluster(t, 3, nil)
				f := &filler{t: t, c: d.cluster}
				l := d.leader()
				f.send(50, 200)
				victim := l
				if who == "follower" {
					victim = d.others(l)[0]
				}
				d.powerOff(victim, seed)
				f.send(20, 100)
				d.boot(victim)
				if victim.h.Identity().Unclean != true {
					t.Error("the start does not count as unclean")
				}
				f.send(10, 100)
				d.waitEqual(upTo(f.next))
				waitFor(t, "the end of the suspicion", func() bool { return len(d.suspects()) == 0 && !victim.h.Suspect() })
				// It counts again: with it and one other there is a quorum.
				d.leader()
				gone := d.others(victim)[0]
				d.kill(gone)
				f.send(5, 10)
				d.boot(gone)
				d.waitEqual(upTo(f.next))
			})
		}
	}
}

// TestSuspectHasNoVote leaves a suspect alone with a voter that lacks what was committed: nobody is elected.
func TestSuspectHasNoVote(t *testing.T) {
	for _, tt := range []struct {
		name string
		lose func(d *doubtCluster, n *member)
	}{
		{"power", func(d *doubtCluster, n *member) { d.powerOff(n, 3) }},
		{"wiped", func(d *doubtCluster, n *member) { d.kill(n); n.fs = vfs.NewMem(99) }},
		{"damaged end", func(d *doubtCluster, n *member) {
			segs := n.g.Log().Segments()
			last := segs[len(segs)-1]
			d.kill(n)
			hurtFile(d.t, n.fs, last.File, last.FileBytes-20)
		}},
		{"short log and corrupt checkpoint", func(d *doubtCluster, n *member) {
			segs := n.g.Log().Segments()
			last := segs[len(segs)-1]
			checkpoint := filepath.Join(n.g.cfg.Dir, segment.CheckpointName(n.g.Log().LastIndex()))
			d.kill(n)
			data, err := vfs.ReadFile(n.fs, last.File, 1<<30)
			if err == nil {
				err = errors.Join(vfs.ReplaceFile(n.fs, last.File, data[:last.FileBytes-20]), vfs.ReplaceFile(n.fs, checkpoint, []byte("corrupt")))
			}
			if err != nil {
				d.t.Fatal(err)
			}
		}},
	} {
		runInVirtualTime(t, tt.name, func(t *testing.T) {
			d := newDoubtCluster(t, 3, nil)
			f := &filler{t: t, c: d.cluster}
			l := d.leader()
			f.send(20, 100)
			d.waitEqual(upTo(f.next))
			behind, victim := d.others(l)[0], d.others(l)[1]
			d.kill(behind)
			f.send(20, 100) // by the leader and the victim alone
			tt.lose(d, victim)
			d.kill(l)
			d.boot(behind)
			d.boot(victim)
			d.waitCensus(victim, 6)
			for _, n := range []*member{behind, victim} {
				if st := n.g.Status(); st.Role == Leader || st.Leader != 0 {
					t.Fatalf("node %d: %+v without a quorum of sound voters", n.id, st)
				}
			}
			if got := d.suspects(); !slices.Equal(got, []uint64{victim.id}) {
				t.Errorf("suspects %v", got)
			}
			d.boot(l)
			f.send(10, 10)
			d.waitEqual(upTo(f.next))
			waitFor(t, "the end of the suspicion", func() bool { return len(d.suspects()) == 0 })
		})
	}
}

// TestSuspectMakesTheMajority takes the power of a follower while another one is still being filled: the group goes on as soon as
// the one that lacks little has it. No other replica could lead, or commit a change of the members, before that.
func TestSuspectMakesTheMajority(t *testing.T) { inVirtualTime(t, testSuspectMakesTheMajority) }

func testSuspectMakesTheMajority(t *testing.T) {
	d := newDoubtCluster(t, 3, withData(16<<10, 60))
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	filled, victim := d.others(l)[0], d.others(l)[1]
	f.send(20, 100)
	d.waitEqual(upTo(f.next))
	d.kill(filled)
	behind := filled.g.log.LastIndex()
	f.send(400, 500)
	f.trimmed(behind)
	d.bulk.mu.Lock()
	d.bulk.wrap = func(from, _ uint64, conn net.Conn) net.Conn {
		if from != filled.id {
			return conn
		}
		return &fewBytes{conn, &atomic.Int64{}, func([]byte) error { return errors.New("a long line") }}
	}
	d.bulk.mu.Unlock()
	d.boot(filled)
	for seed := range uint64(5) {
		d.powerOff(victim, seed)
		d.boot(victim)
		f.send(10, 100)
		waitFor(t, "the end of the suspicion", func() bool { return !victim.g.Suspect() })
	}
	if filled.g.Status().Applied > behind+10 {
		t.Error("it was filled: the test tests nothing")
	}
	d.bulk.mu.Lock()
	d.bulk.wrap = nil
	d.bulk.mu.Unlock()
	d.waitEqual(upTo(f.next))
}

// TestNoTransferToSuspect keeps a replica suspect that has everything else that a leader needs: leadership is not handed to it,
// requests do not wait for it, and it may have it as soon as it is sound.
func TestNoTransferToSuspect(t *testing.T) { inVirtualTime(t, testNoTransferToSuspect) }

func testNoTransferToSuspect(t *testing.T) {
	d := newDoubtCluster(t, 3, nil)
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(20, 100)
	d.waitEqual(upTo(f.next))
	victim, sound := d.others(l)[0], d.others(l)[1]
	keep := func(drop func(from, to uint64, m *raftpb.Message) bool) {
		d.net.mu.Lock()
		defer d.net.mu.Unlock()
		d.net.drop = drop
	}
	keep(func(_, _ uint64, m *raftpb.Message) bool { s, ok := side.Decode(m); return ok && s.Kind == side.Goal })
	d.powerOff(victim, 0)
	d.boot(victim)
	f.send(5, 10)
	of := func(node uint64) Progress {
		ps, err := l.g.Progress(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return ps[slices.IndexFunc(ps, func(p Progress) bool { return p.Node == node })]
	}
	waitFor(t, "a suspect that has the whole log", func() bool {
		p := of(victim.id)
		return p.Suspect && p.Replicating && p.Match == l.g.Status().LastIndex
	})
	if of(sound.id).Suspect {
		t.Error("a sound replica is taken for suspect")
	}
	before := l.g.Status()
	done := make(chan error, 1)
	go func() { done <- l.g.TransferLeader(t.Context(), victim.id) }()
	f.send(20, 10) // is not held
	if err := <-done; !errors.Is(err, ErrBehind) {
		t.Errorf("transfer to a suspect: %v", err)
	}
	if st := l.g.Status(); st.Role != Leader || st.Term != before.Term {
		t.Errorf("%+v after a transfer that was refused, %+v before", st, before)
	}
	if to, err := query(t.Context(), l.g, "choose a successor", l.g.bestTransferee); err != nil || to != sound.id {
		t.Errorf("transferee %d, %v, want %d", to, err, sound.id)
	}
	keep(nil)
	waitFor(t, "the end of the suspicion", func() bool { return len(d.suspects()) == 0 })
	waitFor(t, "a transfer to a replica that is sound again", func() bool {
		err := l.g.TransferLeader(t.Context(), victim.id)
		if err != nil && !errors.Is(err, ErrBehind) {
			t.Fatal(err)
		}
		return err == nil
	})
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
}

// TestPowerLossOfAll takes the power of all nodes at once. They elect only when all are back, and the longest log wins.
func TestPowerLossOfAll(t *testing.T) {
	for seed := uint64(0); seed <= 4; seed++ {
		runInVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			d := newDoubtCluster(t, 3, nil)
			f := &filler{t: t, c: d.cluster}
			l := d.leader()
			f.send(30, 200)
			d.waitEqual(upTo(f.next))
			behind := d.others(l)[0]
			d.kill(behind)
			d.boots[behind.id] += "+"
			f.send(30, 200)
			for _, n := range d.others(behind) {
				d.powerOff(n, seed)
			}
			longest := 0
			d.boot(behind)
			other := d.others(behind)
			d.boot(other[0])
			d.waitCensus(behind, 5)
			if st := behind.g.Status(); st.Leader != 0 {
				t.Fatalf("a leader without all voters: %+v", st)
			}
			if got := d.suspects(); len(got) != 2 {
				t.Errorf("suspects %v", got)
			}
			for _, n := range []*member{behind, other[0]} {
				longest = max(longest, int(n.g.Log().LastIndex()))
			}
			d.boot(other[1])
			longest = max(longest, int(other[1].g.Log().LastIndex()))
			now := d.leader()
			waitFor(t, "the end of the suspicion", func() bool { return len(d.suspects()) == 0 })
			have := now.m.list()
			if !slices.Equal(have, upTo(uint64(len(have)))) {
				t.Errorf("values %v", have)
			}
			if seed == 0 && len(have) != 60 {
				t.Errorf("%d values, although nothing was lost", len(have))
			}
			if len(have) < longest-4 { // terms' first entries
				t.Errorf("%d values, the longest log had index %d", len(have), longest)
			}
			f.next = uint64(len(have))
			f.send(5, 10)
			d.waitEqual(upTo(f.next))
		})
	}
}

// TestPowerLossPersisted loses nothing and suspects nobody.
func TestPowerLossPersisted(t *testing.T) { inVirtualTime(t, testPowerLossPersisted) }

func testPowerLossPersisted(t *testing.T) {
	d := newDoubtCluster(t, 3, func(gc *GroupConfig) { gc.Persisted = true })
	f := &filler{t: t, c: d.cluster}
	d.leader()
	f.send(50, 200)
	d.waitEqual(upTo(f.next))
	for i, n := range d.nodes {
		d.powerOff(n, uint64(i)+1)
	}
	for _, n := range d.nodes[:2] {
		d.boot(n)
	}
	f.send(5, 10) // two of three are enough
	waitFor(t, "no suspects", func() bool { return len(d.suspects()) == 0 })
	d.boot(d.nodes[2])
	d.waitEqual(upTo(f.next))
}

// TestSuspicionSurvivesKill kills a suspect before it has matched: it still is one afterwards.
func TestSuspicionSurvivesKill(t *testing.T) { inVirtualTime(t, testSuspicionSurvivesKill) }

func testSuspicionSurvivesKill(t *testing.T) {
	d := newDoubtCluster(t, 3, nil)
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(20, 100)
	d.waitEqual(upTo(f.next)) // one that has acknowledged nothing yet is not suspect
	victim := d.others(l)[0]
	d.powerOff(victim, 2)
	others := d.others(victim)
	for _, n := range others {
		d.kill(n)
	}
	d.boot(victim)
	d.waitCensus(victim, 2)
	d.kill(victim) // the kernel goes on: this start is a clean one
	d.boot(victim)
	if victim.h.Identity().Unclean || !victim.g.Suspect() || !victim.h.Suspect() {
		t.Errorf("unclean %v, suspect %v", victim.h.Identity().Unclean, victim.g.Suspect())
	}
	for _, n := range others {
		d.boot(n)
	}
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	waitFor(t, "the end of the suspicion", func() bool { return !victim.h.Suspect() })
}

// TestWipedNode empties the directory of a node: it is filled again, and votes afterwards.
func TestWipedNode(t *testing.T) {
	for _, trim := range []bool{false, true} {
		runInVirtualTime(t, fmt.Sprintf("trimmed %v", trim), func(t *testing.T) {
			d := newDoubtCluster(t, 3, withData(16<<10, 60))
			f := &filler{t: t, c: d.cluster}
			l := d.leader()
			n := 40
			if trim {
				n = 400
			}
			f.send(n, 500)
			d.waitEqual(upTo(f.next))
			victim := d.others(l)[1]
			directory := victim.h.Identity().Directory
			d.kill(victim)
			if trim {
				f.send(100, 500)
				f.trimmed(20)
			}
			victim.fs = vfs.NewMem(77)
			d.boot(victim)
			if id := victim.h.Self(); id.Directory == directory || !id.Suspect {
				t.Errorf("presents %+v", id)
			}
			f.send(5, 10)
			d.waitEqual(upTo(f.next))
			waitFor(t, "the end of the suspicion", func() bool { return !victim.g.Suspect() })
			d.kill(l)
			f.send(5, 10)
			d.boot(l)
			d.waitEqual(upTo(f.next))
			// The next start is that of a node like any other.
			d.kill(victim)
			d.boot(victim)
			f.send(5, 10)
			d.waitEqual(upTo(f.next))
			if victim.g.Suspect() {
				t.Error("suspect after a restart")
			}
		})
	}
}

// refusedMachine is a listMachine whose node is refused while it restores: the group is not in its shard yet.
type refusedMachine struct {
	*listMachine
	refused func()
}

func (m *refusedMachine) Restore(log *segment.Log, checkpoint []byte, index uint64) error {
	m.refused()
	return m.listMachine.Restore(log, checkpoint, index)
}

// TestRefusedWhileOpening refuses a wiped node at the worst moment: its group is read, but does not take part yet. It has
// to be suspect as any other.
func TestRefusedWhileOpening(t *testing.T) {
	for _, voters := range [][]uint64{{1, 2, 3}, {1}} {
		runInVirtualTime(t, fmt.Sprintf("%d voters", len(voters)), func(t *testing.T) {
			cfg := testConfig(vfs.NewMem(1))
			cfg.NodeID = 1
			h := openHost(t, cfg)
			gc := groupConfig(5, &refusedMachine{&listMachine{t: t}, func() {
				if err := h.Outdated(h.Self().Directory); err != nil {
					t.Error(err)
				}
			}})
			gc.Voters = voters
			g, err := h.StartGroup(t.Context(), gc)
			if err != nil {
				t.Fatal(err)
			}
			got := make(chan nodedir.Suspicion, 1)
			g.shard.inbox.post(item{g: g, ctl: controlFunc(func(*shard) { got <- g.recovery.Suspicion() })})
			want := nodedir.TailLost | nodedir.VotesLost | nodedir.LogLost
			if len(voters) == 1 {
				want = 0 // nobody has more than it has
				waitFor(t, "the end of the suspicion", func() bool { return !g.Suspect() })
			}
			if s := <-got; s != want {
				t.Errorf("suspicion %d, want %d", s, want)
			}
		})
	}
}

// TestVotesLost loses the node's own files, but not those of the groups.
func TestVotesLost(t *testing.T) { inVirtualTime(t, testVotesLost) }

func testVotesLost(t *testing.T) {
	d := newDoubtCluster(t, 3, nil)
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(20, 100)
	d.waitEqual(upTo(f.next))
	victim := d.others(l)[0]
	d.kill(victim)
	if err := victim.fs.RemoveAll("/data/node"); err != nil {
		t.Fatal(err)
	}
	d.boot(victim)
	waitFor(t, "the end of the suspicion", func() bool { return !victim.g.Suspect() })
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	d.kill(victim)
	d.boot(victim)
	if victim.g.Suspect() || victim.g.Err() != nil {
		t.Errorf("after a restart: suspect %v, %v", victim.g.Suspect(), victim.g.Err())
	}
	d.kill(l)
	f.send(5, 10)
	d.boot(l)
	d.waitEqual(upTo(f.next))
}

// TestOldCopy puts an old copy of a node's directory back.
func TestOldCopy(t *testing.T) {
	for _, who := range []string{"follower", "former leader"} {
		runInVirtualTime(t, who, func(t *testing.T) {
			d := newDoubtCluster(t, 3, withData(16<<10, 60))
			f := &filler{t: t, c: d.cluster}
			l := d.leader()
			f.send(30, 300)
			d.waitEqual(upTo(f.next))
			victim := l
			if who == "follower" {
				victim = d.others(l)[0]
			}
			d.kill(victim)
			old := victim.fs.KillClone()
			d.boot(victim)
			f.send(300, 500)
			d.waitEqual(upTo(f.next))
			d.kill(victim)
			d.boot(victim) // a start that the copy does not know of
			f.send(30, 100)
			d.waitEqual(upTo(f.next))
			d.kill(victim)
			victim.fs = old
			d.boot(victim)
			if !victim.g.Suspect() {
				t.Error("an old copy is not suspect")
			}
			f.send(5, 10)
			d.waitEqual(upTo(f.next))
			waitFor(t, "the end of the suspicion", func() bool { return !victim.g.Suspect() })
			d.kill(d.others(victim)[0])
			f.send(5, 10)
		})
	}
}

// TestTwoOfThreeWiped leaves one sound node: with all present, its log wins.
func TestTwoOfThreeWiped(t *testing.T) { inVirtualTime(t, testTwoOfThreeWiped) }

func testTwoOfThreeWiped(t *testing.T) {
	d := newDoubtCluster(t, 3, nil)
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(30, 100)
	d.waitEqual(upTo(f.next))
	for _, n := range d.others(l) {
		d.kill(n)
		n.fs = vfs.NewMem(50 + n.id)
	}
	for _, n := range d.others(l) {
		d.boot(n)
	}
	waitFor(t, "the end of the suspicion", func() bool { return len(d.suspects()) == 0 })
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
}

// TestLostSegment removes a file of a replica's log: nobody can say which bytes it had, so the replica is filled anew.
func TestLostSegment(t *testing.T) { inVirtualTime(t, testLostSegment) }

func testLostSegment(t *testing.T) {
	d := newDoubtCluster(t, 3, withData(16<<10, 500))
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(700, 500)
	f.trimmed(50) // else the leader sends entries, not files
	d.waitEqual(upTo(f.next))
	victim := d.others(l)[0]
	d.kill(victim)
	segs := victim.g.Log().Segments() // not before: the oldest may still be on their way out
	if err := victim.fs.Remove(segs[1].File); err != nil {
		t.Fatal(err)
	}
	if len(segs) < 10 {
		t.Fatalf("only %d segments", len(segs))
	}
	var read atomic.Int64
	d.bulk.mu.Lock()
	d.bulk.wrap = func(_, _ uint64, conn net.Conn) net.Conn { return countedConn{conn, &read} }
	d.bulk.mu.Unlock()
	d.boot(victim)
	if _, err := victim.fs.Stat(filepath.Join(victim.g.cfg.Dir, snapshot.QuarantineName)); err != nil {
		t.Fatalf("the damage was not noticed: %v", err)
	}
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	// The checkpoint, the lost segment and the one that is not sealed.
	t.Logf("%d segments, %d bytes copied", len(segs), read.Load())
	if n := read.Load(); n == 0 || n > 5*segs[1].FileBytes {
		t.Error("something else was copied than what is missing")
	}
	waitFor(t, "the end of the suspicion", func() bool { return !victim.g.Suspect() })
	d.kill(victim)
	d.boot(victim)
	d.waitEqual(upTo(f.next))
}

func hurtFile(t testing.TB, fs vfs.FS, name string, at int64) {
	t.Helper()
	f, err := fs.OpenFile(name, 2)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// TestForgetProgress checks that a leader's configuration is as before, and that nothing is committed by it.
func TestForgetProgress(t *testing.T) {
	for nodes := 2; nodes <= 6; nodes++ {
		runInVirtualTime(t, fmt.Sprint(nodes), func(t *testing.T) {
			c, _ := copyCluster(t, nodes, nil)
			f := &filler{t: t, c: c}
			l := c.leader()
			f.send(10, 10)
			c.waitEqual(upTo(f.next))
			c.net.mu.Lock()
			unheard := c.others(l)[:nodes-nodes/2]
			c.net.drop = func(from, _ uint64, m *raftpb.Message) bool {
				return m.GetType() == raftpb.MsgAppResp && slices.Contains(unheard, c.nodes[from-1])
			}
			c.net.mu.Unlock()
			x := submit(t, l.g, f.next+1)
			waitFor(t, "one acknowledgement less than commits it", func() bool {
				ps, _ := l.g.Progress(t.Context())
				return len(slices.DeleteFunc(ps, func(p Progress) bool { return p.Match <= l.g.Status().Commit })) == nodes/2
			})
			done := make(chan string, 1)
			l.g.shard.inbox.post(item{g: l.g, ctl: controlFunc(func(*shard) {
				g := l.g
				before, commit := g.rn.Status().Config.String(), g.rn.BasicStatus().HardState.GetCommit()
				for _, o := range c.others(l) {
					forgot := recovery.ResetProgress(g.rn, g.members.Load(), o.id)
					if m := g.rn.Status().Progress[o.id].Match; m != 0 && (forgot || nodes > 2) {
						done <- fmt.Sprintf("still knows of index %d", m)
						return
					}
				}
				after, commit2 := g.rn.Status().Config.String(), g.rn.BasicStatus().HardState.GetCommit()
				if before != after || commit != commit2 {
					done <- fmt.Sprintf("%s, commit %d became %s, commit %d", before, commit, after, commit2)
					return
				}
				done <- ""
			})})
			if bad := <-done; bad != "" {
				t.Error(bad)
			}
			c.net.mu.Lock()
			c.net.drop = nil
			c.net.mu.Unlock()
			f.next++
			if err := x.wait(t); err != nil {
				t.Error(err)
			}
			c.waitEqual(upTo(f.next))
		})
	}
}

// TestPowerLossAfterATrim: the deletion of old segments has reached the disks, and the entries that asked for it have not. Nobody has
// those segments, so a replica that waited for them would do so for ever.
func TestPowerLossAfterATrim(t *testing.T) { inVirtualTime(t, testPowerLossAfterATrim) }

func testPowerLossAfterATrim(t *testing.T) {
	const kept = 30
	d := newDoubtCluster(t, 3, withData(16<<10, kept))
	f := &filler{t: t, c: d.cluster}
	for len(d.leader().g.Log().Segments()) < 4 {
		f.send(1, 4000)
	}
	for _, n := range d.nodes {
		waitFor(t, "a checkpoint of the sealed segments", func() bool {
			index, _, _ := segment.List(n.fs, n.g.cfg.Dir).LoadCheckpoint(uint64(n.g.cfg.ID))
			return index == d.leader().g.Status().LastIndex
		})
	}
	before, segs := f.next, d.leader().g.Log().Segments()
	f.send(kept-int(before)+5, 0) // they stay in the last segment, and make the first one go
	for _, n := range d.nodes {
		waitFor(t, "a deletion", func() bool { _, err := n.fs.Stat(segs[0].File); return vfs.IsNotExist(err) })
	}
	for _, n := range d.nodes {
		d.powerOff(n, 0)
		if err := truncate(n.fs, segs[3].File, segs[3].FileBytes); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range d.nodes {
		d.boot(n)
	}
	f.next = before
	f.send(1, 0)
	d.waitEqual(upTo(f.next))
}

// TestOrderlyStopAfterAKill: a stop that counts as clean has flushed what the killed process wrote, too.
func TestOrderlyStopAfterAKill(t *testing.T) { inVirtualTime(t, testOrderlyStopAfterAKill) }

func testOrderlyStopAfterAKill(t *testing.T) {
	d := newDoubtCluster(t, 3, nil)
	f := &filler{t: t, c: d.cluster}
	f.send(10, 100)
	d.waitEqual(upTo(f.next))
	for _, n := range d.nodes {
		d.kill(n)
	}
	n := d.nodes[0]
	d.boot(n) // alone: nothing is written
	last := n.g.Log().LastIndex()
	closeHost(t, n.h)
	for seed := range uint64(8) {
		log, _, err := segment.List(n.fs.CrashClone(seed), n.g.cfg.Dir).Open(segment.Options{Group: uint64(n.g.cfg.ID)}, 0)
		if err != nil || log.LastIndex() != last {
			t.Fatalf("the log does not reach index %d after a loss of power: %v", last, err)
		}
	}
}

// TestSuspectOfAnyNumber: a follower comes back with less than its leader knows of it.
func TestSuspectOfAnyNumber(t *testing.T) {
	for nodes := 2; nodes <= 5; nodes++ {
		runInVirtualTime(t, fmt.Sprint(nodes), func(t *testing.T) {
			d := newDoubtCluster(t, nodes, nil)
			f := &filler{t: t, c: d.cluster}
			f.send(10, 100)
			d.waitEqual(upTo(f.next))
			victim := d.others(d.leader())[0]
			flushed := victim.fs.KillClone()
			f.send(10, 100)
			d.waitEqual(upTo(f.next))
			d.powerOff(victim, 0)
			victim.fs = flushed
			d.boot(victim)
			d.waitEqual(upTo(f.next))
			waitFor(t, "the end of the suspicion", func() bool { return len(d.suspects()) == 0 })
			f.send(10, 100)
			d.waitEqual(upTo(f.next))
		})
	}
}

// TestOrderlyStopWithoutAGroup: the process between a kill and a loss of power never started the group, and cannot speak for its log.
func TestOrderlyStopWithoutAGroup(t *testing.T) { inVirtualTime(t, testOrderlyStopWithoutAGroup) }

func testOrderlyStopWithoutAGroup(t *testing.T) {
	d := newDoubtCluster(t, 3, nil)
	f := &filler{t: t, c: d.cluster}
	f.send(10, 100)
	d.waitEqual(upTo(f.next))
	for _, n := range d.nodes {
		d.kill(n)
	}
	n := d.nodes[0]
	cfg := testConfig(n.fs)
	d.tune(&cfg)
	closeHost(t, openHost(t, cfg))
	d.boots[n.id] += "+"
	d.boot(n)
	if !n.g.Suspect() {
		t.Error("it is not suspect")
	}
}
