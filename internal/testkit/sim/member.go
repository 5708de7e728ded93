package sim

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// groupName is that of the consumer group of every topic.
const groupName = "readers"

// member is a client that reads as one of a consumer group. It joins, reads and commits what it is given, and leaves or vanishes.
type member struct {
	session
	data       caller // to the primaries
	number     int
	writes     uint64 // offset writes
	seen       uint64 // how far it knows the metadata
	stream     string
	topic      string // empty = it is in no group
	group      uint32
	generation uint64 // of the group, in which it was given its partitions
	given      []replica.GroupID
	stopped    bool
	idle       bool
}

func (c *cluster) addMember() {
	m := &member{number: len(c.members)}
	m.session = session{caller: c.caller(wire.U128{Lo: uint64(m.number), Hi: 1 << 42}), user: metadata.RootUser}
	m.data = c.caller(m.id)
	c.members = append(c.members, m)
	m.login(m.rest)
}

func (m *member) rest() {
	m.idle = true
	m.c.w.after(m.c.pause(), m.work)
}

func (m *member) work() {
	if m.stopped {
		return
	}
	m.idle = false
	w := m.c.w
	switch {
	case m.topic == "":
		m.join()
	case w.chance(100):
		m.leave()
	case w.chance(100):
		m.vanish()
	case len(m.given) == 0 || w.chance(10):
		m.sync()
	default:
		m.read(m.given[w.rng.IntN(len(m.given))])
	}
}

func (m *member) join() {
	w := m.c.w
	a := m.c.admins[w.rng.IntN(len(m.c.admins))]
	if len(a.topics) == 0 {
		m.rest()
		return
	}
	t := a.topics[w.rng.IntN(min(2, len(a.topics)))] // so that they meet
	m.do(&wire.JoinConsumerGroup{Stream: wire.Name(a.stream), Topic: wire.Name(t.name), Group: wire.Name(groupName)}, func(r answer) {
		if r.result.Err == nil { // else the topic has gone, or has no group yet
			m.seen, m.stream, m.topic, m.given = r.result.Index, a.stream, t.name, nil
		}
		m.rest()
	})
}

func (m *member) leave() {
	m.do(&wire.LeaveConsumerGroup{Stream: wire.Name(m.stream), Topic: wire.Name(m.topic), Group: wire.Name(groupName)}, func(answer) {
		m.topic = ""
		m.rest()
	})
}

// vanish closes the client's connection. Its node ends the session at once or a little later, and a new client replaces it.
func (m *member) vanish() {
	most := 2 * time.Second
	if m.c.w.chance(2) {
		most = time.Millisecond
	}
	m.c.w.after(m.c.w.between(0, most), func() {
		m.commit(func(*conn) *metadata.Command {
			return &metadata.Command{Operation: wire.OpLogout, Session: m.session.number, Request: metadata.LogoutAtDisconnect}
		}, func(answer) {
			m.id.Hi++
			m.data, m.conns, m.topic = m.c.caller(m.id), map[uint64]*conn{}, ""
			m.login(m.rest)
		})
	})
}

// sync asks any node what the member may poll.
func (m *member) sync() {
	k := m.data.conn(1 + m.c.w.rng.Uint64N(uint64(len(m.c.nodes))))
	if k == nil {
		m.rest()
		return
	}
	k.catalog(m.seen, func(a answer) {
		if a.as != nil {
			m.seen, m.given = a.as.Index(), nil
			_, t := a.as.Topic(wire.Name(m.stream), wire.Name(m.topic))
			if t == nil {
				m.topic = "" // deleted, and the membership with it
			} else if g := t.Group(wire.Name(groupName)); g.Member(m.id) != nil {
				m.group, m.generation = g.ID, g.Generation
				for _, p := range g.Member(m.id).Pollable() {
					m.given = append(m.given, t.Partitions[p].Group())
				}
			}
		}
		m.rest()
	})
}

// read polls on from where the group is, and commits what it got, mostly.
func (m *member) read(id replica.GroupID) {
	m.data.ask(func(k *conn, done func(answer)) { k.pollNext(id, m.requester(), done) }, func(a answer) {
		if a.code != 0 || a.gone {
			m.given = nil // it is not the member's any more
			m.rest()
			return
		}
		m.c.acks++
		if a.count == 0 {
			m.rest()
			return
		}
		s := m.c.ledger(id).share(a.generation, m.group)
		s.received = max(s.received, a.offset+uint64(a.count))
		m.c.w.after(m.c.w.between(0, 100*time.Millisecond), func() { m.store(id, s, a.offset+uint64(a.count)-1) })
	})
}

func (m *member) store(id replica.GroupID, s *share, offset uint64) {
	if m.c.w.chance(20) {
		m.rest()
		return
	}
	m.writes++
	s.asked = max(s.asked, offset+1)
	write := func(k *conn, done func(answer)) {
		k.write(id, m.writes, partition.StoreOffset, m.requester(), offset, done)
	}
	if k := m.data.conn(m.data.leader); k != nil && m.c.w.chance(40) {
		write(k, func(answer) {}) // the client is gone, so the reply is ignored
		m.vanish()
		return
	}
	if k := m.data.conn(m.data.leader); k != nil && m.c.w.chance(4) {
		m.storeImpatiently(k, write)
		return
	}
	m.data.ask(write, func(answer) {
		m.c.acks++
		m.rest()
	})
}

// storeImpatiently has the member vanish when its commit takes long. Only then is it still under way when the next owner polls.
func (m *member) storeImpatiently(k *conn, write func(*conn, func(answer))) {
	var first sync.Once
	m.c.w.after(50*time.Millisecond, func() { first.Do(m.vanish) })
	write(k, func(answer) { first.Do(m.rest) })
}

func (m *member) requester() requester {
	return requester{wire.ConsumerGroup, m.group, m.seen, m.generation}
}

// share is what a consumer group has done of a partition since a purge. Each offset is the one behind the last message.
type share struct {
	owner    wire.U128 // who was served last
	joined   uint64    // as the member that it was then
	served   uint64    // to it
	received uint64    // by some member
	asked    uint64    // to be stored by some member
	stored   uint64
	index    uint64 // of the log, where that was so
	timeOut  bool   // the owner had its time to store
}

func (l *ledger) share(generation uint64, group uint32) *share {
	e := l.era(generation)
	if e.shares[group] == nil {
		if e.shares == nil {
			e.shares = map[uint32]*share{}
		}
		e.shares[group] = &share{}
	}
	return e.shares[group]
}

// serves checks what a member of a group is given on a node, and where the group is there: an answer to a store may have been lost.
func (l *ledger) serves(n *node, generation uint64, group uint32, client wire.U128, r *partition.PollResult) {
	if r.Count == 0 {
		return
	}
	s := l.share(generation, group)
	l.w.tell(n.String(), "group %s: serves offsets %d to %d to member %v of consumer group %d", l.id, r.First, r.Last, client, group)
	p := n.parts[l.id]
	for _, w := range p.storing {
		if w.Key == group && w.Client != client {
			l.fail("group %s: %v serves a member of consumer group %d while another one stores offset %d", l.id, n, group, w.Offset)
		}
	}
	if offset, there := p.machine.Offset(wire.ConsumerGroup, group); there {
		l.stores(n, generation, group, p.group.Status().Applied, offset)
	}
	switch {
	case r.First < s.stored:
		l.fail("group %s: %v serves offset %d to consumer group %d, which has stored %d", l.id, n, r.First, group, s.stored-1)
	case r.First > max(s.received, l.era(generation).trimmed, l.late(generation, group)):
		l.fail("group %s: %v serves offset %d to consumer group %d, which has got messages up to %d only", l.id, n, r.First, group, s.received)
	}
	if s.owner != client {
		if was := l.c.membership(l.id, group, s.owner); s.served > s.stored && !s.timeOut && was != nil && was.Joined == s.joined {
			l.fail("group %s: %v serves a member of consumer group %d what another one has, which is up to %d and has stored up to %d",
				l.id, n, group, s.served, s.stored)
		}
		*s = share{owner: client, received: s.received, asked: s.asked, stored: s.stored, index: s.index}
	}
	if m := l.c.membership(l.id, group, client); m != nil {
		s.joined = m.Joined
	}
	s.served = max(s.served, r.Last+1)
}

// late is up to where a group may be by what its members had of the partition before it was purged: an offset does not tell what it is the
// offset of, so one that is stored after the purge counts for what came then.
func (l *ledger) late(generation uint64, group uint32) (asked uint64) {
	for _, e := range l.eras {
		if e.generation == generation {
			break
		}
		if s := e.shares[group]; s != nil {
			asked = max(asked, s.asked)
		}
	}
	return asked
}

// stores notes what a group has stored as of an index of the log. A node with a slow disk may say so when another one leads, and more
// is stored.
func (l *ledger) stores(n *node, generation uint64, group uint32, index, offset uint64) {
	s := l.share(generation, group)
	if index > s.index && offset+1 < s.stored || index < s.index && offset+1 > s.stored {
		l.fail("group %s: the offset of consumer group %d is %d at index %d and %d at index %d, on %v",
			l.id, group, s.stored-1, s.index, offset, index, n)
	}
	if offset+1 > s.stored {
		l.w.tell(n.String(), "group %s: consumer group %d has stored %d", l.id, group, offset)
	}
	s.stored, s.index = max(s.stored, offset+1), max(s.index, index) // an entry may have several offsets
}

// newest is the catalog of the node that has applied the most.
func (c *cluster) newest() *metadata.Catalog {
	var newest *metadata.Catalog
	for _, n := range c.nodes {
		if n.up() && (newest == nil || n.meta.Catalog().Index() > newest.Index()) {
			newest = n.meta.Catalog()
		}
	}
	return newest
}

// membership is that of a client in a group, nil when it has none.
func (c *cluster) membership(id replica.GroupID, group uint32, client wire.U128) *metadata.Member {
	if g, _ := consumerGroup(c.newest(), id, group); g != nil {
		return g.Member(client)
	}
	return nil
}

// knowsOwners reports whether the node has had, in its term as the primary, all that the leader of the metadata had committed, as the
// store does.
func (n *node) knowsOwners(p *part) bool {
	st := p.group.Status()
	if p.ownersTerm == st.Term {
		return true
	}
	leader := n.metaRaft.Status().Leader
	if leader == 0 {
		return false
	}
	g := n.c.nodes[leader-1].group(replica.MetadataGroup)
	if g == nil || g.VerifyLeader(doNotWait) != nil || n.metaRaft.Status().Applied < g.Status().Commit {
		return false
	}
	if st.Ready {
		p.machine.CaughtUp()
		p.ownersTerm = st.Term
	}
	return true
}

// rebalancing is how long the owner of a partition may take to store what it was served, before that goes to another member.
const rebalancing = 3 * time.Second

// handOver completes the revocations of the partitions that the node leads.
func (n *node) handOver() {
	n.later(20*time.Millisecond, n.handOver)
	if n.paused || n.handing {
		return
	}
	var ready metadata.HandedOver
	for v := range store.Revocations(n.meta.Catalog()) {
		p := n.parts[v.Topic.Partitions[v.Partition].Group()]
		if p == nil || p.gone || p.group == nil || !p.group.Status().Ready || !n.knowsOwners(p) {
			continue
		}
		finished, late := v.Finished(p.machine, n.clock.Now(), rebalancing)
		if !finished || p.group.VerifyLeader(doNotWait) != nil {
			continue
		}
		if late {
			n.c.ledger(p.id).share(p.machine.Stats().Generation, v.Group).timeOut = true
		}
		n.w.tell(n.String(), "group %s: revoked from member %v of consumer group %d (timed out: %t)", p.id, v.Owner.Client, v.Group, late)
		ready = append(ready, v.HandOver())
	}
	leader := n.metaRaft.Status().Leader
	if len(ready) == 0 || leader == 0 {
		return
	}
	if k := n.c.dial(n.c.nodes[leader-1], wire.U128{}); k != nil {
		n.handing = true
		run := n.run
		k.commit(func(*conn) *metadata.Command {
			return &metadata.Command{Operation: wire.OpCompleteConsumerGroupRevocation, Body: ready.Append(nil)}
		}, func(answer) {
			if n.run == run {
				n.handing = false
			}
			k.lose()
		})
	}
}
