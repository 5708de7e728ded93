package sim

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// The workload of membership changes runs package replica on the simulated nodes, disks and links, under a model of the layer above: a
// catalog of assignments that each node learns late, and a controller that finishes moves.

// movedDir has a directory for each replica, named by its group and epoch.
const movedDir = dataDir + "/moved"

// moves is the catalog and the controller.
type moves struct {
	c      *cluster
	groups []*movedGroup
	index  uint64 // of the catalog's newest change
	views  map[*node]*view

	switches *switches // not nil = the workload of durability

	persisted  bool  // the groups flush before they acknowledge
	lossy      bool  // they do not, and any number of nodes may lose power, so acknowledged entries may be lost
	keepOld    bool  // the controller finishes no move
	preferred  *node // the preferred leader of all groups, or nil
	refuse     func(n *node, op vfs.Op) error
	reconciles func(n *node, g *movedGroup) bool // whether a node looks at a group now; nil = always
}

// view is what a node knows of the catalog.
type view struct {
	index   uint64
	durable uint64 // a restart can lose what is newer
	current bool   // it has heard from the others since it started
	wiped   bool   // its directory was replaced since it last did
	frozen  bool   // it learns nothing
	running map[replica.GroupID]*movedReplica
}

// movedGroup is one group's part of the catalog, and what was observed of its log.
type movedGroup struct {
	id        replica.GroupID
	founders  []uint64
	preferred *node // nil = moves.preferred
	history   []assigned
	chains    []uint64          // the state after each write
	acked     int               // number of writes up to the newest acknowledged one
	leaders   map[uint64]uint64 // raft ID by term
}

type assigned struct {
	index uint64
	membership.Assignment
}

func newMoves(w *world, nodes int) *moves {
	c := &cluster{w: w, pipes: map[[2]uint64]*pipe{}, ledgers: map[replica.GroupID]*ledger{}, segment: 4 << 10 << w.rng.IntN(3)}
	c.moves = &moves{c: c, index: 1, views: map[*node]*view{}, refuse: func(*node, vfs.Op) error { return nil }}
	c.addNodes(nodes)
	for _, n := range c.nodes {
		c.moves.views[n] = &view{}
	}
	return c.moves
}

func (m *moves) addGroup(id replica.GroupID, founders ...uint64) *movedGroup {
	g := &movedGroup{id: id, founders: founders, leaders: map[uint64]uint64{}}
	m.groups = append(m.groups, g)
	return g
}

// start starts the nodes and the controller.
func (m *moves) start() {
	for _, n := range m.c.nodes {
		n.start()
	}
	m.c.w.every(200*time.Millisecond, m.finishMoves)
	m.c.w.every(50*time.Millisecond, func() { m.checkReads(m.groups) })
}

// at returns the assignment as of an index of the catalog.
func (g *movedGroup) at(index uint64) (a membership.Assignment) {
	for _, h := range g.history {
		if h.index <= index {
			a = h.Assignment
		}
	}
	return a
}

// replicaOn returns the raft ID that an assignment has on a node, or 0.
func (g *movedGroup) replicaOn(a membership.Assignment, node uint64) uint64 {
	for _, id := range g.replicas(a) {
		if membership.Node(id) == node {
			return id
		}
	}
	return 0
}

func (g *movedGroup) replicas(a membership.Assignment) []uint64 {
	if a.Epoch == 0 {
		return g.founders
	}
	return a.Replicas
}

// assign sets a new target, given in node IDs. A node that still has a replica keeps its raft ID.
func (m *moves) assign(g *movedGroup, voters []uint64, learners ...uint64) {
	old := g.at(m.index)
	m.index++
	a := membership.Assignment{Epoch: m.index, Replicas: slices.Clone(g.replicas(old))}
	idsOf := func(nodes []uint64) (ids []uint64) {
		for _, node := range nodes {
			if g.replicaOn(a, node) == 0 {
				a.Replicas = append(a.Replicas, membership.ID(a.Epoch, node))
			}
			ids = append(ids, g.replicaOn(a, node))
		}
		return ids
	}
	a.Voters, a.Learners = idsOf(voters), idsOf(learners)
	g.history = append(g.history, assigned{m.index, a})
	m.c.w.say("catalog", "epoch %d assigns group %s to nodes %v, learners %v", a.Epoch, g.id, voters, learners)
}

// finishMoves drops the old replicas of the groups that have reached their targets. That takes time, in which a move may be cancelled.
func (m *moves) finishMoves() {
	for _, g := range m.groups {
		a, leader := g.at(m.index), m.leader(g)
		if leader == nil || !leader.group.Mover().Finished(a.Epoch) {
			continue
		}
		if m.checkFinished(leader); m.keepOld || g.finished(a) {
			continue
		}
		m.c.w.after(m.c.w.between(0, 150*time.Millisecond), func() {
			if g.at(m.index).Epoch == a.Epoch {
				m.index++
				a.Replicas = slices.Concat(a.Voters, a.Learners)
				g.history = append(g.history, assigned{m.index, a})
				m.c.w.say("catalog", "the move of group %s in epoch %d is finished", g.id, a.Epoch)
			}
		})
	}
}

func (g *movedGroup) finished(a membership.Assignment) bool {
	return len(a.Replicas) == len(a.Voters)+len(a.Learners)
}

// replica returns the running replica of a group on a node, or nil.
func (m *moves) replica(g *movedGroup, n *node) *movedReplica {
	if !n.up() {
		return nil
	}
	return m.views[n].running[g.id]
}

// leader returns the ready leader with the newest term, or nil.
func (m *moves) leader(g *movedGroup) (leader *movedReplica) {
	for _, n := range m.c.nodes {
		r := m.replica(g, n)
		if r != nil && !n.paused && r.group.Status().Ready && (leader == nil || r.group.Status().Term > leader.group.Status().Term) {
			leader = r
		}
	}
	return leader
}

// open starts a node's process, possibly with an older catalog than it had.
func (m *moves) open(n *node) error {
	if m.switches != nil {
		err := m.switches.prepare(n)
		if err != nil {
			return err
		}
	}
	n.disk.mount()
	n.disk.fs = vfs.NewFaulty(n.disk.fs, func(op vfs.Op) error { return m.refuse(n, op) })
	host, err := replica.Open(context.Background(), n.withJournal(replica.Config{
		FS: n.disk.fs, Dir: dataDir, NodeID: n.id, ClusterID: [16]byte{1}, BootID: fmt.Sprint(n.boot), Clock: n.clock,
		Logger: slog.New(&logger{n: n, run: n.run}), Transport: port{n}, Shards: n.settings.shards, Tick: tick, CacheBytes: 256 << 10,
		CheckpointBytes: n.settings.checkpoint, VotesBytes: votesBytes, BallastBytes: 256 << 10, ReserveBytes: 64 << 10, Manual: true,
	}))
	if err != nil {
		return err
	}
	n.host, n.due, n.parts = host, make([]bool, len(host.Workers())), map[replica.GroupID]*part{}
	v := m.views[n]
	v.index, v.current = v.durable+n.w.rng.Uint64N(v.index-v.durable+1), false
	v.running = map[replica.GroupID]*movedReplica{}
	n.later(20*time.Millisecond, func() { m.follow(n) }) // when the links of its previous process have closed
	return nil
}

// follow lets a node learn the catalog from time to time, while it has a link.
func (m *moves) follow(n *node) {
	v := m.views[n]
	linked := slices.ContainsFunc(m.c.links, func(p *pipe) bool { return p.to == n && p.open && !p.cut })
	if !n.paused {
		if linked && !v.frozen {
			v.index, v.current, v.wiped = m.index, true, false
		}
		for _, g := range m.groups {
			if n.up() && !v.wiped && (m.reconciles == nil || m.reconciles(n, g)) {
				m.reconcile(n, v, g)
			}
		}
		n.stir()
	}
	n.later(n.w.between(10*time.Millisecond, 400*time.Millisecond), func() { m.follow(n) })
}

// reconcile stops, deletes and starts a node's replica of a group as its catalog says.
func (m *moves) reconcile(n *node, v *view, g *movedGroup) {
	a := g.at(v.index)
	id, host := g.replicaOn(a, n.id), n.host
	if r := v.running[g.id]; r != nil && r.id == id {
		if err := r.group.Mover().Assign(a); err != nil {
			n.w.fail("%v: %v", n, err)
		}
		return
	} else if r != nil {
		v.durable = v.index // or a restart would revive what is left of it
		delete(v.running, g.id)
		delete(n.parts, g.id)
		_ = host.StopGroup(context.Background(), g.id, true) // what is left is deleted below
	}
	dir, exists := path.Join(movedDir, fmt.Sprint(uint64(g.id))), false
	entries, _ := n.disk.fs.List(dir)
	for _, e := range entries {
		var epoch uint64
		_, _ = fmt.Sscan(e.Name, &epoch)
		if membership.ID(epoch, n.id) == id {
			exists = true
		} else if epoch <= v.index {
			v.durable = v.index
			_ = n.disk.fs.RemoveAll(path.Join(dir, e.Name)) // retried with the next start
		}
	}
	switch {
	case !n.up():
	case id == 0 && v.current:
		host.Forget(g.id)
	case id != 0 && (exists || v.current):
		m.startReplica(n, g, id, a, path.Join(dir, fmt.Sprint(membership.Epoch(id))))
	}
}

func (m *moves) startReplica(n *node, g *movedGroup, id uint64, a membership.Assignment, dir string) {
	r := &movedReplica{m: m, g: g, n: n, id: id}
	_, err := vfs.MakeDirs(n.disk.fs, dir)
	if err == nil {
		r.group, err = n.host.StartGroup(context.Background(), replica.GroupConfig{
			ID: g.id, Dir: dir, Voters: g.founders, Epoch: membership.Epoch(id), Assignment: a, RefuseLost: true, Machine: r,
			SegmentBytes: m.c.segment, ControlBytes: m.c.segment, Persisted: m.flushes(n, g),
			Preferred: n == cmp.Or(g.preferred, m.preferred),
		})
	}
	switch {
	case !n.up():
	case err != nil:
		n.say("group %s does not start: %v", g.id, err)
		m.c.startFailed(n, err)
	default:
		m.views[n].running[g.id], n.parts[g.id] = r, &part{id: g.id, group: r.group}
		if m.switches != nil {
			m.switches.checkStart(r)
		}
	}
}

// flushes returns GroupConfig.Persisted for a replica that starts.
func (m *moves) flushes(n *node, g *movedGroup) bool {
	if m.switches != nil {
		return !m.switches.old[n] && m.switches.topics[g.id].replicas[n].persisted
	}
	return m.persisted || g.id == replica.MetadataGroup
}

// wipe replaces the directory of a node that is down.
func (m *moves) wipe(n *node, with *vfs.Mem) {
	n.lost, m.views[n].wiped = true, true
	n.replaceDirectory(with)
}
