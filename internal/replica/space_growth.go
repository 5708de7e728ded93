package replica

import (
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// A full replica of the metadata cannot stop, since the log brings its deletions and revocations. Checkpoints free the log, but not the
// state. So the leader limits the growth of the state by the fullest replica, and everything else by a quorum.

// growthShare is the fraction of the emergency space by which a leader lets the state grow while a disk is full. A replica has two
// checkpoints and writes a third, and its level shows them only later.
const growthShare = 16

// Growing is a Request of the metadata that may enlarge its state.
type Growing interface {
	// Growth estimates the bytes that stay on a replica's disk. It is called after Machine.Admit.
	Growth() int64
}

// fullestReplica returns the node with the highest level. A node that is down has its last reported one: it needs space to start.
func (g *Group) fullestReplica() (node uint64, level nodedir.Class) {
	node, level = g.host.cfg.NodeID, g.host.dir.Space.Level()
	for _, id := range g.members.Load().Peers() {
		if reported := nodedir.Class(g.host.spaceLevels[membership.Node(id)].Load()); reported > level {
			node, level = membership.Node(id), reported
		}
	}
	return node, level
}

// admitGrowth reports whether every replica has space for what a request adds to the state.
func (g *Group) admitGrowth(r Request) bool {
	node, level := g.fullestReplica()
	if level == nodedir.Ordinary {
		g.space.grown, g.space.growthRefused = 0, false
		return true
	}
	growing, ok := r.(Growing)
	if !ok || growing.Growth() == 0 {
		return true
	}
	if grown := g.space.grown + growing.Growth(); level == nodedir.Rewrite && grown <= g.host.dir.Space.Emergency()/growthShare {
		g.space.grown = grown
		return true
	}
	if !g.space.growthRefused {
		g.space.growthRefused = true
		g.logger().Warn("rejecting new topics, users and other metadata because a node's disk is full: free space on it, or remove it",
			"full_node", node)
	}
	return false
}
