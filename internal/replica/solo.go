package replica

import (
	"bytes"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// A group whose only voter is this node needs raft to become leader, in order and in a term of its own, and for nothing else: a written
// entry is committed, the leadership cannot be lost, and there are no followers to notify. From its first own entry on, such a group
// bypasses raft: the shard numbers the entries, writes them, and applies them. That saves most of the small objects of a raft turn and all
// of the raft node's memory. On disk there is no difference, so that a restart is the ordinary recovery: a raft node is made from the log,
// and campaigns.

// goSolo lets a sole voter continue without its raft node, once that has no work in progress.
func (g *Group) goSolo() {
	if !g.admits || !g.leadsRaft() || !g.members.Load().Sole() || g.jobs.len() > 0 || g.waiters.len() > 0 {
		return
	}
	if g.needsRaft() || g.sender.Active() || g.transfer.pending() {
		return
	}
	last := g.log.LastIndex()
	// The raft node goes with all that it holds, so no response may still be on its way to it.
	if g.applied.Load() != last || g.rn.HasReady() || slices.ContainsFunc(g.shard.writes, func(w storageWork) bool { return w.g == g }) {
		return
	}
	g.phase.enter(phaseSolo)
	g.rn = nil
	g.store.recent = nil
	g.soloLast = last
}

// needsRaft reports whether a sole voter has a move or an election ahead.
func (g *Group) needsRaft() bool { return g.mover.unfinished() || g.leadsBelowMinTerm() }

// advanceSolo is advance without raft.
func (g *Group) advanceSolo() {
	// There is no other replica to exchange messages with.
	clear(g.msgs)
	g.msgs = g.msgs[:0]
	if !g.needsRaft() || g.closing() {
		g.transfer.endStepDown()
	} else if g.prepareStepDown() {
		// Requests are held until the writes have drained and a new raft node has won the next term.
		if g.jobs.len() > 0 && !g.stalled || slices.ContainsFunc(g.shard.writes, func(w storageWork) bool { return w.g == g }) {
			return
		}
		if g.jobs.len() == 0 {
			g.rn = leaveSolo(g)
			g.campaign()
			return
		}
	}
	if len(g.in) > 0 {
		g.propose(nil)
	}
	if g.stopping != nil && g.idle(false) {
		g.finish()
	}
}

// leaveSolo ends the leadership of a solo group that has no writes in flight, and returns its new raft node.
func leaveSolo(g *Group) *raft.RawNode {
	rn, err := newRaftNode(g, g.applied.Load(), g.applied.Load())
	if err != nil {
		panic(err) // the same configuration was accepted when the group started
	}
	g.phase.enter(phaseReplicating)
	g.state, g.raftLast = raft.StateFollower, g.log.LastIndex()
	g.leader.Store(0)
	g.transfer.holdFor(g.host.cfg.ElectionTicks)
	g.checkRole()
	return rn
}

// proposeSolo gives the entries of a turn, which are in shard.entries, their indexes and hands them to the second half of
// the turn.
func (g *Group) proposeSolo(props []waiter) {
	s := g.shard
	es, _ := unshelve(&s.solos)
	for i := range props {
		g.soloLast++
		e := record.Entry{Index: g.soloLast, Term: g.leadTerm, Data: s.entries[i].Data}
		if giver, ok := props[i].one.(Giver); ok {
			e.Mem = giver.Give()
		}
		// Raft would have copied it: the request gets its memory back below.
		if e.Mem == nil {
			e.Data = bytes.Clone(e.Data)
		}
		es = append(es, e)
		props[i].index, props[i].term = g.soloLast, g.leadTerm
		g.proposed(&props[i])
	}
	s.writes = append(s.writes, storageWork{g: g, solo: es})
}

// storeSolo is storeNext for the entries of a sole voter.
func (g *Group) storeSolo(es []record.Entry) {
	flush := g.flushesWrites() || slices.ContainsFunc(es, func(e record.Entry) bool { return g.flushesEntry(e.Data) })
	var w *segment.Write
	if g.jobs.len() == 0 && !flush {
		var err error
		if w, err = g.placeEntries(es); err != nil {
			g.fence(err)
			return
		}
		if err = g.do(w); err == nil {
			w.Release()
			g.applySolo(es)
			return
		}
		if !isDiskFull(err) {
			g.fence(err)
			return
		}
		g.stall()
	}
	g.jobs.push(g.shard.newJob(job{g: g, solo: es, flush: flush, write: w}))
	g.pump()
}

// applySolo applies what is written: it is committed by that.
func (g *Group) applySolo(es []record.Entry) {
	index := es[len(es)-1].Index
	g.commit.Store(index)
	for _, e := range es {
		if !g.applyEntry(e) {
			return
		}
	}
	clear(es)
	if cap(es) <= 1024 && len(g.shard.solos) < 64 {
		g.shard.solos = append(g.shard.solos, es[:0])
	}
	g.appliedTo(index)
}
