package route

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/group"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// errWiped answers polls and statistics of a partition whose only replica is [store.Replica.Wiped]. A retry cannot succeed.
const errWiped = wire.ErrCannotReadMessage

// wipedHere reports whether this node had the only replica of a partition, and has lost it.
func (r *Router) wipedHere(id group.ID) bool {
	local := r.cfg.Store.Lookup(id)
	return local != nil && local.Wiped()
}

// AwaitServer returns the node to which a client should send its requests: the primary, or else the live node of the only replica, which
// can say why it does not lead. 0 = none.
func (p *Partition) AwaitServer(ctx context.Context, limit time.Duration) uint64 {
	if !p.AwaitStart(ctx, limit) {
		if p.r.wipedHere(p.GroupID()) {
			return p.r.cfg.Peers.Self()
		}
		return 0
	}
	leader := p.AwaitLeader(ctx).Leader
	mp, _ := p.placement()
	if nodes := cluster.NodeIDs(mp.Holders()); leader == 0 && len(nodes) == 1 && p.r.reachable(nodes[0]) {
		return nodes[0]
	}
	return leader
}

// AllReplicasLost reports whether every live voter of a partition confirms that it is [store.Replica.Lost]. Silence is no confirmation.
func (r *Router) AllReplicasLost(ctx context.Context, k store.Key) bool {
	mp, exists := r.Partition(k).placement()
	for _, node := range cluster.NodeIDs(mp.Members) {
		it := &queryItem{key: k, status: wire.ErrTransientNotAccepted}
		switch {
		case node == r.cfg.Peers.Self():
			r.queryLocally(ctx, queryLost, []*queryItem{it}, false)
		case r.cfg.Peers.Alive(node):
			r.queryNode(ctx, node, queryLost, []*queryItem{it})
		default:
			continue
		}
		lost, d := false, decoder{rest: it.result}
		if d.fixed(&lost); it.status != 0 || !lost {
			return false
		}
	}
	return exists
}
