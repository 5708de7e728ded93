package route

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// ErrLost answers the reads of a partition that is [Partition.Lost]. A retry cannot succeed until an operator has intervened.
const ErrLost = wire.ErrCannotReadMessage

// Lost reports whether every node of the partition confirms that its replica is [store.Replica.Lost]. It asks none of them while one is
// unreachable, as during a failover, unless that one was declared dead.
func (p *Partition) Lost(ctx context.Context) bool {
	mp, exists := p.placement()
	down := func(node uint64) bool { return !p.r.cfg.Peers.Node(node).Callable() }
	table := p.r.cfg.Store.Catalog().NodeTable()
	nodes := slices.DeleteFunc(cluster.NodeIDs(mp.Holders()), func(node uint64) bool {
		n := table.Node(uint8(node - 1))
		return n != nil && n.Dead && down(node)
	})
	if !exists || len(nodes) == 0 || slices.ContainsFunc(nodes, down) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	return p.r.confirmLoss(ctx, p.Key, nodes)
}

// lostHere is [Partition.Lost] if this node's replica has no log to read, and otherwise false. Nodes without a replica learn the result
// from the reply to their forwarded request.
func (r *Router) lostHere(ctx context.Context, id group.ID) bool {
	local := r.cfg.Store.Lookup(id)
	return local != nil && (local.Wiped() || (local.Failed() || local.Emptied()) && r.Partition(local.Key).Lost(ctx))
}

// rejectRead returns the rejection of a forwarded read, with the reason if the partition is lost.
func (r *Router) rejectRead(ctx context.Context, req *cluster.Request, rejected *cluster.Reply) *cluster.Reply {
	if r.lostHere(ctx, req.Group) {
		return &cluster.Reply{Status: ErrLost}
	}
	return rejected
}

// AwaitServer returns the node to which a client should send its requests: the primary, or else a node that can say why there is none,
// because it has the only replica or the partition is lost. 0 = none.
func (p *Partition) AwaitServer(ctx context.Context, limit time.Duration) uint64 {
	started := p.AwaitStart(ctx, limit)
	switch {
	case (!started || p.Local() == nil) && p.r.lostHere(ctx, p.GroupID()):
		return p.r.cfg.Peers.Self()
	case !started:
		return 0
	}
	if leader := p.AwaitLeader(ctx, limit).Leader; leader != 0 || p.Local() != nil {
		return leader
	}
	mp, _ := p.placement()
	if nodes := cluster.NodeIDs(mp.Holders()); len(nodes) == 1 && p.r.Reachable(nodes[0]) || len(nodes) > 1 && p.Lost(ctx) {
		return nodes[0]
	}
	return 0
}

// AllReplicasLost reports whether every live voter of a partition confirms that it is [store.Replica.Lost].
func (r *Router) AllReplicasLost(ctx context.Context, k store.Key) bool {
	mp, exists := r.Partition(k).placement()
	down := func(node uint64) bool { return !r.cfg.Peers.Node(node).Responds() }
	return exists && r.confirmLoss(ctx, k, slices.DeleteFunc(cluster.NodeIDs(mp.Members), down))
}

// confirmLoss reports whether each of the nodes says that its replica is [store.Replica.Lost]. Silence is no confirmation.
func (r *Router) confirmLoss(ctx context.Context, k store.Key, nodes []uint64) bool {
	for _, node := range nodes {
		if lost, _ := lostQuery.onNode(ctx, r, node, k, None{}); !lost {
			return false
		}
	}
	return true
}

// An emptied replica may not know that it is a voter.
var lostQuery = Query[None, bool]{Kind: QueryLost, Effect: command.Read, Request: Empty, Reply: Fixed[bool], Replica: anyOrNone}

func runLost(_ context.Context, j *Job, _ None) (bool, error) {
	return j.Part != nil && j.Part.Lost(), nil
}
