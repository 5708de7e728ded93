package sim

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"runtime"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

// leaderWithin is how long a group may be without a leader while a majority of its replicas is well and connected.
const leaderWithin = 10 * time.Second

// watch looks at the cluster now and then.
func (c *cluster) watch() {
	c.w.every(500*time.Millisecond, func() {
		for _, n := range c.nodes {
			if !n.up() || n.paused {
				continue
			}
			noticed := !c.calm && c.w.now >= c.quiet && n.fenced() && c.w.chance(10)
			failure := n.metaRaft.Err()
			switch {
			case noticed, failure != nil && !replica.IsStorageError(failure): // without the metadata a node ends itself
				n.stop(n.rest)
			case n.fenced() && (c.calm || c.w.chance(3)):
				n.resume()
			}
		}
		c.conns = slices.DeleteFunc(c.conns, func(k *conn) bool { return k.over })
		for _, id := range sortedKeys(c.ledgers) { // also those of which no client knows yet
			l := c.ledgers[id]
			l.deposed()
			switch {
			case l.deleted:
			case c.leader(id) != nil || !c.quorumWell(id):
				l.led = c.w.now
			case c.w.now-l.led > leaderWithin:
				c.w.fail("group %s has no leader for %v, and a majority of its replicas is well", id, leaderWithin)
			}
		}
	})
}

// group is a node's replica, nil when there is none.
func (n *node) group(id replica.GroupID) *replica.Group {
	switch {
	case !n.up():
		return nil
	case id == replica.MetadataGroup:
		return n.metaRaft
	}
	if p := n.parts[id]; p != nil && !p.gone {
		return p.group
	}
	return nil
}

func (c *cluster) leader(id replica.GroupID) *node {
	for _, n := range c.nodes {
		if g := n.group(id); g != nil && !n.paused {
			if st := g.Status(); st.Role == replica.Leader && st.Ready {
				return n
			}
		}
	}
	return nil
}

// quorumWell reports whether some majority can elect a leader.
func (c *cluster) quorumWell(id replica.GroupID) bool {
	if c.elastic != nil {
		return c.elastic.quorumWell(id)
	}
	return c.majorityWell(id, 1<<len(c.nodes)-1)
}

// majorityWell is quorumWell for given voters, with a bit for each node.
func (c *cluster) majorityWell(id replica.GroupID, voters uint) bool {
	for set := range uint(1) << len(c.nodes) {
		if set&^voters == 0 && bits.OnesCount(set) == bits.OnesCount(voters)/2+1 && c.allWell(id, set) {
			return true
		}
	}
	return false
}

func (c *cluster) allWell(id replica.GroupID, set uint) bool {
	for i, n := range c.nodes {
		if set&(1<<i) == 0 {
			continue
		}
		g := n.group(id)
		if g == nil || g.Err() != nil || n.paused || n.slow > time.Millisecond || g.Suspect() || g.Status().DiskFull {
			return false
		}
		if g.Log().CheckStart() != nil {
			return false // it takes no part until a leader has filled it
		}
	}
	for _, p := range c.links {
		if set&(1<<(p.from.id-1)) != 0 && set&(1<<(p.to.id-1)) != 0 && (!p.open || p.cut || p.lossy > 0) {
			return false
		}
	}
	return true
}

// startFailed is told of starts that failed, of a node or of a partition.
func (c *cluster) startFailed(n *node, err error) {
	if c.calm {
		c.w.fail("node %d cannot start with nothing wrong any more: %v", n.id, err)
	}
}

// pollFailed repairs the corruption that a poll has found, as the store does.
func (n *node) pollFailed(p *part, err error) {
	n.say("a poll of group %s failed: %v", p.id, err)
	if errors.Is(err, segment.ErrClosed) {
		n.w.fail("%v: a poll of group %s takes a log that is being replaced for a damaged one: %v", n, p.id, err)
	}
	_ = p.group.Repair(doNotWait, err)
	n.stir()
}

// settle ends all trouble, has the clients finish, and looks at what is there.
func (c *cluster) settle() {
	w := c.w
	if w.failure != "" {
		return
	}
	w.say("cluster", "nothing goes wrong any more")
	for _, end := range c.cures {
		end()
	}
	for _, n := range c.nodes {
		n.disk.changes, n.disk.noFlush, n.disk.fails = 0, "", 0
	}
	for _, n := range c.nodes {
		n.restart()
	}
	c.calm = true
	for _, p := range c.producers {
		p.stopped = true
	}
	for _, q := range c.consumers {
		q.stopped = true
	}
	for _, m := range c.members {
		m.stopped = true
	}
	for _, a := range c.admins {
		a.stopped = true
	}
	w.run(w.now + 5*time.Second)
	c.within("no group is fenced", c.stillFenced)
	c.within("every group has a leader", c.leaderless)
	c.within("the clients' requests are answered", c.unanswered)
	c.elastic.settle()
	c.within("silent sessions have expired", c.leases.unexpired)
	c.within("what was purged is gone", c.unpurged)
	c.within("the replicas are equal", c.unequal)
	c.within("nothing is offered for copying", c.offering)
	if w.failure == "" {
		c.compareAll()
	}
	c.clear()
}

// clear has everything deleted, and looks for what stays behind.
func (c *cluster) clear() {
	for _, a := range c.admins {
		a.retire()
	}
	c.within("the topics are deleted", c.unanswered)
	c.within("nothing is left of them on the disks", c.leftover)
	if c.w.failure != "" || c.elastic != nil && !c.w.chance(10) { // the rest is expensive
		return
	}
	c.w.run(c.w.now + patience + time.Second) // what was planned for them is over
	runtime.GC()
	for _, n := range c.present() {
		var kept []replica.GroupID
		for _, id := range sortedKeys(n.closed) {
			if n.closed[id].Value() != nil {
				kept = append(kept, id)
			}
		}
		if len(kept) > 0 {
			c.w.fail("%v still has logs of deleted groups in memory, %d of %d: %v", n, len(kept), len(n.closed), kept)
		}
	}
}

// leftover names what a node still has of a deleted partition.
func (c *cluster) leftover() string {
	for _, n := range c.present() {
		if c.elastic != nil {
			if left := c.elastic.unassigned(n); left != "" {
				return left
			}
			continue
		}
		if dirs, _ := n.disk.fs.List(partsDir); len(dirs) > 0 {
			return fmt.Sprintf("%v has %s", n, dirs[0].Name)
		}
		for _, id := range n.host.RecordedGroups() {
			if id != replica.MetadataGroup {
				return fmt.Sprintf("%v remembers group %s", n, id)
			}
		}
	}
	return ""
}

// stillFenced names a node that has a fenced group.
func (c *cluster) stillFenced() string {
	for _, n := range c.nodes {
		if n.up() && n.fenced() {
			return fmt.Sprintf("%v has one", n)
		}
	}
	return ""
}

// restartFenced restarts the nodes that have fenced groups.
func (c *cluster) restartFenced() {
	for _, n := range c.nodes {
		if n.up() && n.fenced() {
			n.died("since a group is fenced there")
			n.restart()
		}
	}
}

// leaderless names a group without a leader.
func (c *cluster) leaderless() string {
	for _, id := range c.groups() {
		if c.leader(id) == nil {
			return "group " + id.String() + " has none"
		}
	}
	return ""
}

// within lets time pass until nothing is left to wait for.
func (c *cluster) within(what string, left func() string) {
	for until := c.w.now + recovery; c.w.failure == "" && left() != ""; {
		if c.w.now >= until {
			c.w.fail("%v after the last trouble it is not true that %s: %s", recovery, what, left())
			return
		}
		c.w.run(c.w.now + 100*time.Millisecond)
	}
	c.w.say("cluster", "%s", what)
}

// unanswered names a client that waits.
func (c *cluster) unanswered() string {
	for _, p := range c.producers {
		for _, l := range p.lanes {
			if len(l.writes) > 0 {
				return fmt.Sprintf("%d writes of producer %d to group %s are left, %d under way", len(l.writes), p.number, l.id, l.inFlight)
			}
		}
	}
	for _, q := range c.consumers {
		if !q.idle {
			return fmt.Sprintf("consumer %d waits for group %s", q.key, q.group)
		}
	}
	for _, m := range c.members {
		if !m.idle {
			return fmt.Sprintf("member %d waits", m.number)
		}
	}
	for _, a := range c.admins {
		if !a.idle {
			return "the admin of " + a.stream + " waits"
		}
	}
	return ""
}

// unequal names a replica that lacks something.
func (c *cluster) unequal() string {
	for _, id := range c.groups() {
		for _, n := range c.holders(id) {
			g := n.group(id)
			if g == nil {
				return n.String() + " does not have group " + id.String()
			}
			if want := uint64(len(c.ledger(id).entries)); g.Status().Applied+1 < want {
				return n.String() + " lacks entries of group " + id.String()
			}
			if g.Log().CheckStart() != nil {
				return n.String() + " lacks the oldest files of group " + id.String()
			}
		}
	}
	return ""
}

// offering names a node that still uses one of its slots for snapshot offers.
func (c *cluster) offering() string {
	for _, n := range c.present() {
		if !n.up() {
			return n.String() + " is down" // a graceful restart that began before the last fault ended
		}
		if offers := n.host.Metrics().Offers; offers != 0 {
			return fmt.Sprintf("%v has %d offers", n, offers)
		}
	}
	return ""
}

// compareAll reads everything from every replica.
func (c *cluster) compareAll() {
	for _, n := range c.present() {
		if first := c.present()[0]; !bytes.Equal(n.meta.Checkpoint(nil), first.meta.Checkpoint(nil)) {
			c.w.fail("the metadata of %v and of %v differ", first, n)
		}
		if there, want := n.meta.Catalog().PartitionCount(), len(c.partitions()); there != want {
			c.w.fail("%v has %d partitions, %d were made and not deleted", n, there, want)
		}
	}
	for _, id := range c.partitions() {
		e, holders := c.ledger(id).now(), c.holders(id)
		var states [][]byte
		for _, n := range holders {
			p := n.parts[id]
			n.checkPageCache(p.group)
			states = append(states, p.machine.Checkpoint(nil))
			first := p.machine.Stats().FirstOffset
			if first > e.trimmed {
				c.w.fail("group %s: node %d has nothing below offset %d, and only what is below %d was to go", id, n.id, first, e.trimmed)
			}
			for at := first; at < uint64(len(e.marks)); {
				var r partition.PollResult
				q := partition.PollQuery{Strategy: wire.PollingStrategy{Kind: wire.StrategyOffset, Value: at}, Count: 1000}
				err := p.machine.Poll(q, &r)
				if err != nil {
					n.pollFailed(p, err)
					c.w.run(c.w.now + time.Second)
					err = p.machine.Poll(q, &r)
				}
				if err != nil || r.Count == 0 || r.First != at {
					c.w.fail("group %s: node %d has no offset %d: %v", id, n.id, at, err)
					return
				}
				c.ledger(id).read(n, e, &r)
				at = r.Last + 1
				r.Release()
			}
			if !bytes.Equal(states[0], states[len(states)-1]) {
				c.w.fail("group %s: the states of node %d and node %d differ", id, holders[0].id, n.id)
			}
		}
		for _, q := range c.consumers {
			offset, there := holders[0].parts[id].machine.Offset(wire.ConsumerSingle, q.key)
			q.compare(id, answer{stored: there, offset: offset, generation: e.generation})
		}
	}
}
