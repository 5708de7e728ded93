package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// joinControl brings a recovered group to its shard.
type joinControl struct{ g *Group }

func (c *joinControl) run(s *shard) {
	g := c.g
	if s.closing != nil {
		g.leave() // Close takes it from the host's table
		return
	}
	s.list(g)
	g.flushedAt = s.lastTick
	g.guard((*Group).join)
	s.touch(g)
}

// join starts raft's part. A sole voter has nobody to wait for.
func (g *Group) join() {
	g.weigh()
	g.configured()
	if g.dealWith(g.passed) {
		return
	}
	switch {
	case g.solo.Load():
		g.campaign()
	case g.cfg.Preferred:
		g.presence.Prefer(g.host.cfg.Clock.Mono(), g.log.LastIndex() == 0 && g.vote.Term == 0)
	}
	g.checkRole()
}

// stopControl ends a group in its shard.
type stopControl struct {
	g    *Group
	done chan struct{}
}

func (c *stopControl) run(s *shard) {
	g := c.g
	if !g.listed {
		close(c.done)
		return
	}
	g.stopping = c
	s.touch(g)
}

// finish ends the group when nothing of it is under way.
func (g *Group) finish() {
	c := g.stopping
	g.stopping = nil
	g.leave()
	g.shard.unlist(g)
	close(c.done)
}

// closeControl ends the shard.
type closeControl struct {
	force <-chan struct{} // closed when Close may wait no longer
}

func (c *closeControl) run(s *shard) {
	s.closing = c
	for _, g := range s.groups {
		s.touch(g)
	}
}

func (c *closeControl) forced() bool {
	select {
	case <-c.force:
		return true
	default:
		return false
	}
}

// syncFailed fences a group whose log was flushed outside its shard, in vain.
type syncFailed struct {
	g   *Group
	err error
}

func (c *syncFailed) run(s *shard) {
	if !c.g.gone() {
		c.g.fence(c.err)
		s.touch(c.g)
	}
}

// unreachableControl tells raft that messages to a node were lost.
type unreachableControl struct{ node uint64 }

func (c *unreachableControl) run(s *shard) {
	for _, g := range s.groups {
		g.unreachable(c.node)
	}
}

func (g *Group) unreachable(node uint64) {
	if g.gone() || g.rn == nil || g.state != raft.StateLeader || g.presence.Asleep() {
		return // what sleeps has nothing under way
	}
	g.rn.ReportUnreachable(node)
	g.shard.touch(g)
}

// readWait is a caller of VerifyLeader.
type readWait struct {
	g     *Group
	done  chan error // capacity 1
	seq   uint64     // of the read-index request it waits for
	index uint64     // that has to be applied; 0 = not known yet
}

func (w *readWait) run(*shard) { w.g.askQuorum(w) }

// askQuorum has raft prove the leadership by a round of heartbeats, where there is no lease.
func (g *Group) askQuorum(w *readWait) {
	if g.gone() || !g.admits || g.host.leaving.Load() {
		w.done <- ErrNotLeader
		return
	}
	if g.rn == nil {
		w.done <- nil
		return
	}
	g.presence.Wake()
	// All that arrive before it leaves share one request. One that has left proves nothing to a later caller: another node may have been
	// elected between its answers and the call.
	if !g.readFresh {
		g.readSeq++
		g.readFresh = true
		g.rn.ReadIndex(le.AppendUint64(nil, g.readSeq))
		g.shard.touch(g)
	}
	w.seq = g.readSeq
	g.reads = append(g.reads, w)
}

// readReady takes raft's answer to a read-index request, which also answers the earlier ones.
func (g *Group) readReady(rs raft.ReadState) {
	if len(rs.RequestCtx) != 8 {
		return
	}
	seq := le.Uint64(rs.RequestCtx)
	for _, w := range g.reads {
		if w.seq <= seq && w.index == 0 {
			w.index = rs.Index
		}
	}
	g.readsApplied(g.applied.Load())
}

// readsApplied answers who waits for an index up to the applied one. To lead is not enough: the Machine has to have what was committed
// when the quorum was asked.
func (g *Group) readsApplied(applied uint64) {
	if len(g.reads) == 0 {
		return
	}
	g.reads = slices.DeleteFunc(g.reads, func(w *readWait) bool {
		if w.index == 0 || w.index > applied {
			return false
		}
		w.done <- nil
		return true
	})
}

func (g *Group) failReads(err error) {
	for _, w := range g.reads {
		w.done <- err
	}
	g.reads = nil
}

// progressControl is a caller of Progress.
type progressControl struct {
	g    *Group
	done chan []Progress // capacity 1
}

func (c *progressControl) run(*shard) { c.done <- c.g.progress() }

// progress is nil when this node does not lead.
func (g *Group) progress() []Progress {
	if g.gone() || g.state != raft.StateLeader {
		return nil
	}
	if g.rn == nil {
		return []Progress{{Node: g.host.cfg.NodeID, Match: g.last.Load(), Active: true, Replicating: true}}
	}
	var ps []Progress
	g.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		ps = append(ps, Progress{
			Node: id, Match: pr.Match, Active: pr.RecentActive, Replicating: pr.State == tracker.StateReplicate,
			Learner: typ == raft.ProgressTypeLearner, Suspect: g.doubted(id),
		})
	})
	slices.SortFunc(ps, func(a, b Progress) int { return int(a.Node) - int(b.Node) })
	return ps
}
