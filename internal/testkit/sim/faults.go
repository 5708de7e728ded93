package sim

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// fault is something that goes wrong with a node that runs, and is over after a while. strike reports whether it could be at the moment.
type fault struct {
	name   string
	weight int
	strike func(n *node) bool
}

var faults = []fault{
	{"kill", 4, func(n *node) bool {
		n.strikeDown(func() { n.died("at once") }, func() { n.died("in the middle of a write") })
		return true
	}},
	{"power", 3, func(n *node) bool {
		if !n.c.persisted && !n.mayLose() {
			return false
		}
		n.lost = n.lost || !n.c.persisted // from now on: it may happen at any write
		n.strikeDown(n.cutPower, n.cutPower)
		return true
	}},
	{"blackout", 6, func(n *node) bool {
		if !n.c.persisted {
			return false
		}
		for _, o := range n.c.nodes {
			if o.up() {
				o.cutPower()
			}
			n.w.after(n.w.between(0, 3*time.Second), o.restart)
		}
		return true
	}},
	{"restart", 3, func(n *node) bool {
		n.stop(n.rest) // if it dies before, whatever killed it starts it
		return true
	}},
	{"pause", 3, func(n *node) bool {
		n.pause(true)
		n.lasts(5*time.Second, func() { n.pause(false) })
		return true
	}},
	{"slow disk", 3, func(n *node) bool {
		n.slowDown(10*time.Millisecond, n.w.between(0, 10*time.Second))
		return true
	}},
	{"failed flush", 4, func(n *node) bool {
		gs := n.led()
		if len(gs) == 0 || n.w.chance(4) {
			gs = n.groups()
		}
		if n.w.chance(2) {
			// It fails late, when the group sleeps, and for a while nothing wakes that.
			if some := slices.DeleteFunc(slices.Clone(gs), flushed); len(some) > 0 {
				gs = some
			}
			n.slowDown(time.Second, 8*time.Second)
			n.c.rest, n.c.quiet = n.w.now+5*time.Second, n.w.now+20*time.Second
		}
		g := gs[n.w.rng.IntN(len(gs))]
		n.disk.noFlush = partDir(g.ID())
		if g == n.metaRaft {
			n.disk.noFlush = metaDir
		}
		return true
	}},
	{"disk error", 3, func(n *node) bool {
		kinds := []vfs.OpKind{vfs.OpRead, vfs.OpWrite, vfs.OpOpen, vfs.OpCreate, vfs.OpRename, vfs.OpRemove, vfs.OpList}
		n.disk.fails = kinds[n.w.rng.IntN(len(kinds))]
		return true
	}},
	{"full disk", 3, func(n *node) bool {
		n.say("its disk is full")
		n.disk.fill(n.w.rng.IntN(100 << 10))
		n.since = n.w.now
		for range 10 { // terms and votes have to be stored all the same
			n.w.after(n.w.between(0, 3*time.Second), n.votes)
		}
		n.lasts(5*time.Second, func() {
			n.say("its disk has room")
			crowded := n.disk.crowded
			n.disk.free()
			n.since = n.w.now
			if crowded && n.up() {
				n.died("to begin anew: files may lack their names")
				n.w.after(n.w.between(0, time.Second), n.restart)
			}
		})
		return true
	}},
	{"isolation", 6, func(n *node) bool {
		if len(n.led()) == 0 && !n.w.chance(4) {
			return false
		}
		n.say("is cut off")
		n.isolate(true)
		if n.w.chance(2) {
			// The others write less than it does alone, so that its log is the longer one.
			n.w.after(n.w.between(300*time.Millisecond, time.Second), func() { n.c.rest = n.w.now + 6*time.Second })
		}
		n.lasts(8*time.Second, func() {
			n.disk.writeBack(dataDir)
			n.isolate(false)
			n.w.after(n.w.between(200*time.Millisecond, 800*time.Millisecond), n.relapse)
		})
		return true
	}},
	{"outage", 2, func(n *node) bool {
		// For longer than a group may be without a leader: the others cannot wait for it.
		over := n.w.between(leaderWithin+2*time.Second, 2*leaderWithin)
		if n.w.chance(2) {
			n.died("and stays away")
			n.w.after(over, n.restart)
			return true
		}
		n.pause(true)
		n.until(over, func() { n.pause(false) })
		return true
	}},
	{"last witness", 2, func(n *node) bool {
		// A leader commits with just enough followers. One of them loses its power, and the leader goes: in an odd cluster those who were
		// left out are a majority with the one who may have forgotten.
		if len(n.led()) == 0 {
			return false
		}
		others := slices.DeleteFunc(slices.Clone(n.c.nodes), func(o *node) bool { return o == n })
		n.w.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		witness, out := others[0], others[1:1+len(others)/2]
		for _, o := range out {
			o.isolate(true)
		}
		n.w.after(n.w.between(200*time.Millisecond, 800*time.Millisecond), func() {
			for _, o := range out {
				n.c.pipes[[2]uint64{n.id, o.id}].shut() // else it would all arrive now
				o.isolate(false)
			}
			if !n.c.calm && witness.up() && (n.c.persisted || witness.mayLose()) {
				witness.cutPower()
				n.died("at the same moment")
				n.w.after(n.w.between(0, time.Second), witness.restart)
				n.w.after(n.w.between(3*time.Second, 6*time.Second), n.restart)
			}
		})
		return true
	}},
	{"cut", 4, func(n *node) bool {
		p := n.c.pipes[[2]uint64{n.id, n.c.other(n).id}]
		n.say("does not reach node %d", p.to.id)
		p.block(true)
		both := n.w.chance(2)
		if both {
			p.back().block(true)
		}
		n.lasts(8*time.Second, func() {
			p.block(false)
			p.back().block(false)
		})
		return true
	}},
	{"loss", 2, func(n *node) bool {
		p := n.c.pipes[[2]uint64{n.id, n.c.other(n).id}]
		p.lossy = 2 + n.w.rng.IntN(20)
		n.say("one in %d messages to node %d is lost, late, or comes twice", p.lossy, p.to.id)
		n.lasts(8*time.Second, func() { p.lossy = 0 })
		return true
	}},
	{"transfers", 4, func(n *node) bool {
		return n.giveAway()
	}},
	{"lost rights", 2, func(n *node) bool {
		// A sending client is disconnected before it gets the outcome, and rejected when it reconnects.
		n.c.barred = n.w.now
		n.lasts(time.Second, func() { n.c.barred = 0 })
		return true
	}},
	{"hang up", 3, func(n *node) bool {
		hit := false
		for _, k := range n.c.conns {
			if k.n == n && !k.over && n.w.chance(2) {
				k.lose()
				hit = true
			}
		}
		return hit
	}},
	{"bad sealed segment", 3, (*node).corruptSealed},
	{"bad active segment", 3, (*node).corruptActive},
	{"bad checkpoint", 2, (*node).corruptCheckpoint},
	{"bad votes", 1, (*node).corruptVotes},
	{"lost file", 6, func(n *node) bool {
		g, segments := n.withSealed()
		if g == nil || !n.mayLose() || !n.c.everywhere(g.ID(), segments[0].LastIndex) {
			return false
		}
		n.lost = true
		l := n.c.ledger(g.ID())
		l.lostOn, l.hurtOn = append(l.lostOn, n), append(l.hurtOn, n)
		n.died("and is to come back without " + segments[0].File)
		_ = n.disk.mem.Remove(segments[0].File) // it may have been deleted in order
		n.w.after(n.w.between(0, 2*time.Second), n.restart)
		return true
	}},
	{"old directory", 2, func(n *node) bool {
		// The others know an old directory by the number of its starts, so they must have seen the newest one.
		if !n.mayLose() || !n.whole() {
			return false
		}
		n.lost = true
		old := n.disk.old
		if n.w.chance(2) {
			old = vfs.NewMem(n.id)
		}
		n.died("and is to come back with an old directory")
		n.replaceDirectory(old)
		n.w.after(n.w.between(0, 5*time.Second), n.restart)
		return true
	}},
}

// trouble has things go wrong again and again, with quiet times between, in which groups fall asleep.
func (c *cluster) trouble() {
	pause := 3 * time.Second
	if c.w.chance(8) {
		pause = 30 * time.Second
	}
	c.w.after(c.w.between(0, pause), func() {
		if c.calm {
			return
		}
		present := c.present()
		n := present[c.w.rng.IntN(len(present))]
		if f := c.pick(); c.w.now >= c.quiet && n.up() && !n.paused && f.strike(n) {
			c.faults++
			c.w.say("fault", "%s of node %d", f.name, n.id)
		}
		c.trouble()
	})
}

func (c *cluster) pick() *fault {
	sum := 0
	for i := range faults {
		sum += faults[i].weight
	}
	x := c.w.rng.IntN(sum)
	for i := range faults {
		if x -= faults[i].weight; x < 0 {
			return &faults[i]
		}
	}
	return nil
}

// lasts ends a fault after a random time, at the latest when everything is to be well again.
func (n *node) lasts(most time.Duration, end func()) { n.until(n.w.between(most/50, most), end) }

func (n *node) until(over time.Duration, end func()) {
	ended := false
	once := func() {
		if !ended {
			ended = true
			end()
		}
	}
	n.c.cures = append(n.c.cures, once)
	n.w.after(over, once)
}

// strikeDown ends the process now, or in the middle of one of its next writes, and starts another one later.
func (n *node) strikeDown(now, writing func()) {
	if n.w.chance(2) {
		now()
	} else {
		n.disk.changes, n.disk.dies = 1+n.w.rng.IntN(100), writing
		n.later(time.Second, now)
	}
	n.w.after(time.Second+n.w.between(0, 5*time.Second), n.restart)
}

// rest is the time between a graceful shutdown and the next start. The machine may reboot meanwhile.
func (n *node) rest() {
	if n.w.chance(2) && (n.c.persisted || n.mayLose()) {
		n.say("its machine is restarted")
		n.loseCache()
	}
	n.w.after(n.w.between(0, 2*time.Second), n.restart)
}

// restart starts a process with other settings, if there is none.
func (n *node) restart() {
	if n.up() {
		return
	}
	if n.w.chance(2) {
		n.draw()
	}
	if len(n.disk.unwritten) > 0 && n.w.chance(3) && (n.c.persisted || n.mayLose()) {
		n.say("the pages that it could not write are evicted")
		n.lost = n.lost || !n.c.persisted
		for _, name := range n.disk.unwritten {
			n.disk.evict(name)
		}
	}
	n.start()
}

// relapse is a loss of power soon after the node has got back to the others. What it had written alone has reached its disk, and was
// replaced since: it may come back.
func (n *node) relapse() {
	if n.up() && !n.c.calm && (n.c.persisted || n.mayLose()) {
		n.cutPower()
		n.w.after(n.w.between(0, 3*time.Second), n.restart)
	}
}

// fenced reports whether a group has stopped itself on the node.
func (n *node) fenced() bool {
	return slices.ContainsFunc(n.groups(), func(g *replica.Group) bool { return g.Err() != nil })
}

// resume opens the groups again that a storage error has fenced, as the store does.
func (n *node) resume() {
	n.metaRaft.Reopen()
	for _, id := range sortedKeys(n.parts) {
		p := n.parts[id]
		if !n.up() || p == nil || p.gone || p.group == nil || !replica.IsStorageError(p.group.Err()) {
			continue
		}
		if p.incarnation.Assigned(n.meta.Catalog(), n.replicaID()) {
			n.restartPart(p)
		}
	}
	n.stir()
}

func (n *node) restartPart(p *part) {
	n.say("restarts partition %s", p.id)
	err := n.host.StopGroup(context.Background(), p.id, false)
	if !n.up() {
		return
	}
	if err != nil {
		n.w.fail("%v cannot stop the fenced group %s: %v", n, p.id, err)
	}
	p.group = nil
	if !p.incarnation.Assigned(n.meta.Catalog(), n.replicaID()) {
		return // the stop has applied its deletion, which is about to be executed
	}
	if n.w.chance(3) && (n.c.persisted || n.mayLose()) {
		n.say("the pages that it could not write are evicted")
		n.lost = n.lost || !n.c.persisted
		for _, name := range n.disk.unwritten {
			if strings.HasPrefix(name, replicaDir(p.incarnation)+"/") {
				n.disk.evict(name)
			}
		}
	}
	p.gone = true
	p.stopped = true
	delete(n.parts, p.id)
	n.compare(p.incarnation)
}

// votes makes some groups change their leaders while the node's disk has no space for directory entries.
func (n *node) votes() {
	for _, o := range n.c.nodes {
		if n.disk.crowded && o.up() && !o.paused {
			o.giveAway()
		}
	}
}

// withSealed is any group that has a sealed segment on the node, and all its segments; nil = there is none.
func (n *node) withSealed() (*replica.Group, []segment.Info) {
	groups := slices.DeleteFunc(n.groups(), func(g *replica.Group) bool { return len(g.Log().Segments()) < 2 })
	if len(groups) == 0 {
		return nil, nil
	}
	g := groups[n.w.rng.IntN(len(groups))]
	return g, g.Log().Segments()
}

// flushed reports whether all messages of a group are.
func flushed(g *replica.Group) bool {
	from, next := g.Log().Unflushed()
	return from == next
}

// slowDown has what writes to the disk take a random time for a while.
func (n *node) slowDown(least, lasts time.Duration) {
	n.slow, n.since = n.w.between(least, 2*time.Second), n.w.now
	n.say("its disk takes up to %v", n.slow)
	n.until(lasts, func() { n.slow, n.since = time.Millisecond, n.w.now })
}

func (n *node) isolate(cut bool) {
	for _, p := range n.c.links {
		if p.from == n || p.to == n {
			p.block(cut)
		}
	}
}

// mayLose reports whether the node may lose what it has on its disk: most nodes have to keep theirs.
func (n *node) mayLose() bool {
	lost := 1
	for _, o := range n.c.nodes {
		if o != n && o.lost && !o.whole() {
			lost++
		}
	}
	return lost <= (len(n.c.nodes)-1)/2
}

// everywhere reports whether all nodes have an entry, so that one of them may lose it, and others what is not flushed yet.
func (c *cluster) everywhere(id replica.GroupID, index uint64) bool {
	for _, n := range c.holders(id) {
		if g := n.group(id); g == nil || g.Status().Applied < index || n.lost && !n.whole() {
			return false
		}
	}
	return true
}

// whole reports whether a node that has lost something has everything again.
func (n *node) whole() bool {
	if !n.up() || n.paused || n.w.now-n.since < 2*time.Second || n.host.Suspect() || n.disk.changes > 0 {
		return false
	}
	for _, p := range n.c.links {
		if (p.from == n || p.to == n) && !p.open && !p.from.absent && !p.to.absent {
			return false
		}
	}
	for _, p := range n.parts {
		if p.group == nil {
			return false
		}
	}
	if slices.ContainsFunc(n.groups(), func(g *replica.Group) bool { return g.Log().CheckStart() != nil }) {
		return false // it has yet to notice
	}
	n.lost = false
	return true
}
