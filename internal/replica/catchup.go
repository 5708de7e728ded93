package replica

import (
	"cmp"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/window"
)

// Raft sends new entries from its own memory, and reads the log only for a follower that lags. Its flow control is per group, and it does
// not say for whom it reads. So storage gives it no entries for an append unless feedFollower has asked for that append, with a grant from
// the window of the follower's node. In particular a probe reads nothing, and is cheap to repeat.

// grantTimeouts is for how many election timeouts the entries that have left this node count against a window.
const grantTimeouts = 3

// AppendQueues is implemented by a Transport in which appends may wait.
type AppendQueues interface {
	// Queued reports whether entries of a group wait to be written to a node.
	Queued(node uint64, group GroupID) bool
}

// peerWindows are the windows to one node. The metadata has its own, because everything on a returning node waits for it.
type peerWindows struct {
	metadata, partitions window.Window
	advertised           atomic.Int64 // by that node; 0 = it has not yet
}

// catchUp is a leader's state for its lagging followers.
type catchUp struct {
	flows   []followerFlow
	refused bool  // raft has asked for entries without a grant
	grant   int64 // for the append that raft is making
	last    uint64
	bytes   int64 // read under the grant, up to the index last
}

type followerFlow struct {
	*window.Flow

	follower uint64
}

func (c *catchUp) flowOf(follower uint64) *window.Flow {
	if i := slices.IndexFunc(c.flows, func(f followerFlow) bool { return f.follower == follower }); i >= 0 {
		return c.flows[i].Flow
	}
	return nil
}

// waits reports whether a follower only waits for its turn, so that there is no lost append to look for.
func (c *catchUp) waits(follower uint64) bool {
	f := c.flowOf(follower)
	return f != nil && f.Waiting()
}

func (c *catchUp) stop() {
	for _, f := range c.flows {
		f.Close()
	}
	*c = catchUp{}
}

// receiveWindow returns how much one leader's node may send to this one without an acknowledgement. All of it may be for one shard.
func (s *shard) receiveWindow() *uint64 {
	size := uint64(s.inbox.maxPeer) / uint64(max(2, len(s.out)/s.host.cfg.Shards))
	if s.advertised == nil || *s.advertised != size {
		s.advertised = new(size) // queued messages point to the previous value
	}
	return s.advertised
}

// advertiseWindow puts the receive window into a field that raft does not use in an acknowledgement.
func (g *Group) advertiseWindow(ack *raftpb.Message) { ack.Vote = g.shard.receiveWindow() }

func (g *Group) noteWindow(ack *raftpb.Message) {
	advertised := &g.host.windows[membership.Node(ack.GetFrom())].advertised
	if size := int64(ack.GetVote()); advertised.Load() != size {
		advertised.Store(size)
	}
}

// windowTo returns the window to a node, with its current size and time. It leaves most of the link's queue to new entries.
func (g *Group) windowTo(node uint64) *window.Window {
	cfg, peer := &g.host.cfg, &g.host.windows[node]
	w := &peer.partitions
	if g.cfg.ID == MetadataGroup {
		w = &peer.metadata
	}
	link := min(cfg.Memory[memory.Links].Part, cfg.Memory[memory.Links].Limit()/int64(max(1, len(g.shard.out))))
	w.Expire(g.shard.lastTick, grantTimeouts*cfg.electionTimeout())
	w.Resize(max(maxSizePerMsg, min(link/4, cmp.Or(peer.advertised.Load(), int64(*g.shard.receiveWindow())))))
	return w
}

// progressOf returns the zero value, which is being probed, for a replica that is no member.
func (g *Group) progressOf(replica uint64) (found tracker.Progress) {
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == replica {
			found = pr
		}
	})
	return found
}

// feedFollowers releases what the lagging followers have acknowledged, and sends them what their windows allow.
func (g *Group) feedFollowers() {
	c := &g.catchUp
	if !c.refused && len(c.flows) == 0 || !g.leadsRaft() {
		return
	}
	c.refused = false
	c.flows = slices.DeleteFunc(c.flows, func(f followerFlow) bool {
		pr := g.progressOf(f.follower)
		if pr.State != tracker.StateReplicate || pr.Match >= g.log.LastIndex() {
			f.Close()
			return true
		}
		f.Advance(pr.Match, pr.Next)
		return false
	})
	for _, id := range g.members.Load().Peers() {
		for g.feedFollower(id) {
		}
	}
}

// feedFollower has raft make one append from the log, and reports whether it has.
func (g *Group) feedFollower(id uint64) bool {
	c, pr := &g.catchUp, g.progressOf(id)
	flow := c.flowOf(id)
	if pr.State != tracker.StateReplicate || pr.IsPaused() || pr.Next > g.log.LastIndex() {
		if flow != nil {
			flow.Read(0, 0) // a grant that it cannot use
		}
		return false
	}
	if !pr.RecentActive {
		return false // raft would take the response below for a sign of life
	}
	if flow == nil {
		flow = g.windowTo(membership.Node(id)).Open(func() { g.shard.do(func(s *shard) { s.touch(g) }) })
		c.flows = append(c.flows, followerFlow{flow, id})
	}
	lacking := g.log.BytesFrom(pr.Next) + int64(g.log.LastIndex()+1-pr.Next)*entryOverhead
	if c.grant = flow.Request(min(maxSizePerMsg, lacking)); c.grant == 0 {
		return false
	}
	c.bytes = 0
	g.stepHeartbeatResponse(id)
	c.grant = 0
	flow.Read(c.last, c.bytes)
	return c.bytes > 0
}

// tickCatchUp expires the grants of followers that do not respond. Time in this node's own queue does not count.
func (g *Group) tickCatchUp() {
	queues, _ := g.host.cfg.Transport.(AppendQueues)
	for _, f := range g.catchUp.flows {
		node := membership.Node(f.follower)
		if queues != nil && !f.Waiting() && queues.Queued(node, g.cfg.ID) {
			f.Renew()
		}
		g.windowTo(node)
	}
}
