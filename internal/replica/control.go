package replica

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/replica/membership"
)

// controlFunc is a control that calls a function.
type controlFunc func(s *shard)

func (f controlFunc) run(s *shard) { f(s) }

// do runs f on the shard. It returns false if the shard has ended. Any goroutine.
func (s *shard) do(f controlFunc) bool { return s.inbox.post(item{ctl: f}) }

// doFor runs a guarded step of a group on the shard, and then advances the group. Any goroutine.
func (s *shard) doFor(g *Group, step func(*Group)) {
	s.do(func(s *shard) {
		s.touch(g)
		g.guard(step)
	})
}

// doOnShards runs f on every shard. Any goroutine.
func (h *Host) doOnShards(f controlFunc) {
	for _, s := range h.shards {
		s.do(f)
	}
}

// await runs start on the group's shard, and waits for the outcome that it sends, then or later. The send never blocks.
func await(ctx context.Context, g *Group, what string, start func(done chan<- error)) error {
	done := make(chan error, 1)
	if !g.shard.do(func(*shard) { start(done) }) {
		return ErrStopped
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("replica: group %s: %s: %w", g.cfg.ID, what, ctx.Err())
	}
}

// query returns the result of calling f on the group's shard.
func query[T any](ctx context.Context, g *Group, what string, f func() T) (none T, err error) {
	var result T
	if err := await(ctx, g, what, func(done chan<- error) { result = f(); done <- nil }); err != nil {
		return none, err
	}
	return result, nil
}

// join adds a recovered group to its shard and starts raft. A sole voter campaigns at once.
func (g *Group) join(damage foundDamage) {
	if g.shard.closing != nil {
		g.leave() // Close removes it from the host's table
		return
	}
	g.shard.list(g)
	g.flushedAt = g.shard.lastTick
	g.recovery.Reopen(g.host.dir.Suspects.Of(g.cfg.ID))
	g.dismissSuspicion()
	g.switchDurability()
	g.configured()
	if g.handleDamage(damage) {
		return
	}
	fresh := g.log.LastIndex() == 0 && g.vote.Term == g.cfg.FirstTerm
	switch {
	case g.members.Load().Sole():
		g.campaign()
	case g.isPartition():
		g.presence.Opened(g.host.cfg.Clock.Mono(), g.cfg.Preferred, fresh)
	case g.cfg.Preferred:
		g.presence.Prefer(g.host.cfg.Clock.Mono(), fresh)
	}
	g.checkRole()
}

// isPartition is false for the metadata and the coordinators, which are few and urgent.
func (g *Group) isPartition() bool { return g.cfg.ID != MetadataGroup && !g.cfg.StateOnly }

// closing reports whether the group or its shard was told to stop.
func (g *Group) closing() bool { return g.stopping != nil || g.shard.closing != nil }

// leadsRaft reports whether the group leads with a raft node, that is, not in phaseSolo.
func (g *Group) leadsRaft() bool { return g.phase == phaseReplicating && g.state == raft.StateLeader }

// finish ends the group once it has no work in progress.
func (g *Group) finish() {
	done := g.stopping
	g.stopping = nil
	g.leave()
	g.shard.unlist(g)
	close(done)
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

// askQuorum has raft prove the leadership by a round of heartbeats, for a leader without a lease.
func (g *Group) askQuorum(done chan<- error) {
	switch {
	case !g.phase.active() || !g.admits || g.host.leaving.Load():
		done <- ErrNotLeader
	case g.phase == phaseSolo:
		done <- nil
	default:
		g.presence.Wake()
		if request := g.reads.add(done); request != nil {
			g.rn.ReadIndex(request)
			g.shard.touch(g)
		}
	}
}

// reportUnreachable tells raft that messages to a node were lost. A sleeping group has none in flight.
func (g *Group) reportUnreachable(node uint64) {
	if g.leadsRaft() && !g.presence.Asleep() {
		g.rn.ReportUnreachable(g.members.Load().OnNode(node)) // ignored unless it is a member
		g.shard.touch(g)
	}
}

// restartCopy gives up the download of a node that has reconnected, which probably ended with its process. If not, it resumes.
func (g *Group) restartCopy(node uint64) {
	if id := g.members.Load().OnNode(node); g.leadsRaft() && g.sender.Tracks(id) {
		g.guard(func(g *Group) { g.sender.Fail(g.rn, id) })
		g.shard.touch(g)
	}
}

// progressBatch is how many groups a shard describes in one round.
const progressBatch = 512

// Progress is Group.Progress for many groups, which share their waits for a shard. It omits those that this node does not lead, and
// returns what it has when ctx ends.
func (h *Host) Progress(ctx context.Context, groups []*Group) map[GroupID][]Progress {
	byShard, all := make([][]*Group, len(h.shards)), make(map[GroupID][]Progress, len(groups))
	for _, g := range groups {
		byShard[g.shard.number] = append(byShard[g.shard.number], g)
	}
	for _, own := range byShard {
		for batch := range slices.Chunk(own, progressBatch) {
			results, err := query(ctx, batch[0], "read progress", func() (results [][]Progress) {
				for _, g := range batch {
					results = append(results, g.progress())
				}
				return results
			})
			if err != nil {
				return all
			}
			for i, ps := range results {
				if ps != nil {
					all[batch[i].cfg.ID] = ps
				}
			}
		}
	}
	return all
}

// progress is nil when this node does not lead.
func (g *Group) progress() []Progress {
	if !g.phase.active() || g.state != raft.StateLeader {
		return nil
	}
	if g.phase == phaseSolo {
		return []Progress{{Node: g.host.cfg.NodeID, ID: g.files.self(), Match: g.last.Load(), Active: true, Replicating: true}}
	}
	var ps []Progress
	g.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		active := pr.RecentActive
		if g.presence.Asleep() { // raft's view is as old as the sleep
			active = !g.down(membership.Node(id)) && !g.presence.Absent(membership.Node(id))
		}
		ps = append(ps, Progress{
			Node: membership.Node(id), ID: id, Match: pr.Match, Active: active, Replicating: pr.State == tracker.StateReplicate,
			Learner: typ == raft.ProgressTypeLearner, Suspect: g.recovery.FollowerSuspect(id),
		})
	})
	slices.SortFunc(ps, func(a, b Progress) int { return int(a.Node) - int(b.Node) })
	return ps
}
