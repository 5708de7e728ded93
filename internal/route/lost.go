package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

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
