package sim

import (
	"path"
	"runtime/debug"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// moveFaults are the faults that apply to the workload of membership changes. Repeated ones are more likely.
var moveFaults = []string{
	"kill", "kill", "power", "power", "blackout", "restart", "pause", "slow disk", "disk error", "full disk", "isolation", "isolation", "cut",
	"loss", "transfers",
}

// RunMoves simulates groups that are moved, grown and shrunk at random, with cancellations and faults. Raft's randomness has to be seeded
// by the caller.
func RunMoves(seed uint64) *Result {
	w := newWorld(seed)
	// Replication alone survives the loss of one node's data, given three voters. With four nodes mayLose allows no more than that.
	nodes, least, mode := 3+w.rng.IntN(4), 1, w.rng.IntN(3)
	replicated := mode == 0
	if replicated {
		nodes, least = 4, 3
	}
	m := newMoves(w, nodes)
	m.persisted, m.lossy, m.c.persisted = mode == 1, mode == 2, !replicated
	m.preferred = m.c.nodes[0]
	w.say("cluster", "persisted: %v; acknowledged writes may be lost: %v", m.persisted, m.lossy)
	return m.c.result(seed, func() {
		for _, id := range []replica.GroupID{replica.MetadataGroup, replica.PartitionGroup(1, 0), replica.PartitionGroup(1, 1)} {
			voters, _ := m.pickNodes(least)
			g := m.addGroup(id, voters...)
			m.keepMoving(g, least)
			m.keepWriting(g)
		}
		m.start()
		m.keepFailing(replicated)
		w.run(40 * time.Second)
		m.endFaults()
		m.settle()
	})
}

// result runs a script.
func (c *cluster) result(seed uint64, script func()) *Result {
	w := c.w
	func() {
		defer func() {
			if p := recover(); p != nil {
				w.fail("panic: %v", p)
				w.lines = append(w.lines, string(debug.Stack()))
			}
		}()
		script()
	}()
	return &Result{
		Seed: seed, Failure: w.failure, Trace: w.lines, Sum: w.sum, Acks: c.acks, Faults: c.faults, Nodes: len(c.nodes), Duration: w.now,
	}
}

// pickNodes returns from least to three random nodes, and the others.
func (m *moves) pickNodes(least int) (chosen, others []uint64) {
	ids, rng := m.c.ids(), m.c.w.rng
	rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	n := least + rng.IntN(4-least)
	return ids[:n:n], ids[n:]
}

// keepMoving assigns new targets, some of them before the last one is reached. The metadata group has permanent learners.
func (m *moves) keepMoving(g *movedGroup, least int) {
	w, current, previous := m.c.w, g.founders, g.founders
	var next func()
	next = func() {
		if m.c.calm {
			return
		}
		voters, _ := m.pickNodes(least)
		if w.chance(3) {
			voters = previous // a cancellation, or a move back
		}
		previous, current = current, voters
		var learners []uint64
		if g.id == replica.MetadataGroup {
			learners = slices.DeleteFunc(m.c.ids(), func(id uint64) bool { return slices.Contains(voters, id) || w.chance(8) })
		}
		m.assign(g, voters, learners...)
		w.after(w.between(0, [...]time.Duration{time.Second, 4 * time.Second, 12 * time.Second}[w.rng.IntN(3)]), next)
	}
	w.after(w.between(0, 5*time.Second), next)
}

// keepWriting writes to a group, with pauses in which it falls asleep.
func (m *moves) keepWriting(g *movedGroup) {
	w, pause := m.c.w, 40*time.Millisecond
	if w.chance(200) {
		pause = 10 * time.Second
	}
	w.after(w.between(0, pause), func() {
		if !m.c.calm {
			m.write(g)
			m.keepWriting(g)
		}
	})
}

// keepFailing injects faults. With wipes, a node can also come back with a corrupt file, or an empty or old directory.
func (m *moves) keepFailing(wipes bool) {
	c, w := m.c, m.c.w
	w.after(w.between(0, 3*time.Second), func() {
		if c.calm {
			return
		}
		defer m.keepFailing(wipes)
		n, name := c.nodes[w.rng.IntN(len(c.nodes))], moveFaults[w.rng.IntN(len(moveFaults))]
		switch {
		case !n.up() || n.paused:
			return
		case n.fenced():
			n.stop(n.rest)
			return
		case wipes && w.chance(8) && n.mayLose() && n.whole():
			name = "old directory"
			n.died("and is to come back with an old directory")
			m.wipe(n, [...]*vfs.Mem{n.disk.old, vfs.NewMem(n.id)}[w.rng.IntN(2)])
			w.after(w.between(0, 3*time.Second), n.restart)
		case wipes && w.chance(4) && n.mayLose() && n.whole() && n.corruptAnyFile():
			name, n.lost = "corrupt file", true
			n.died("at the same moment")
			w.after(w.between(0, 2*time.Second), n.restart)
		case w.chance(16):
			name, n.disk.noFlush = "failed flush", movedDir
		case !faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == name })].strike(n):
			return
		}
		c.faults++
		w.say("fault", "%s of node %d", name, n.id)
	})
}

// corruptAnyFile corrupts a segment or checkpoint of one of the node's replicas, and reports whether it has one.
func (n *node) corruptAnyFile() bool {
	var files []string
	for _, g := range n.groups() {
		segments := g.Log().Segments()
		files = append(files, segments[n.w.rng.IntN(len(segments))].File, segments[len(segments)-1].File)
		dir := path.Dir(path.Dir(segments[0].File))
		for _, e := range segment.List(n.disk.mem, dir).Entries {
			if path.Ext(e.Name) == ".ckpt" {
				files = append(files, path.Join(dir, e.Name))
			}
		}
	}
	return len(files) > 0 && n.disk.corrupt(files[n.w.rng.IntN(len(files))])
}

func (m *moves) endFaults() {
	c := m.c
	c.w.say("cluster", "nothing goes wrong any more")
	for _, end := range c.cures {
		end()
	}
	for _, n := range c.nodes {
		n.disk.changes, n.disk.noFlush, n.disk.fails = 0, "", 0
		n.restart()
	}
	c.calm = true
	c.w.run(c.w.now + 3*time.Second)
	c.restartFenced()
}
