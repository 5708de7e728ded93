package broker

import (
	"context"
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// clusterStatus answers 9003. What only a primary knows is asked of its node.
func (c *Conn) clusterStatus(bound *binding, m *wire.ClusterStatus) (wire.Reply, error) {
	b := c.b
	cat := b.cfg.Metadata.Catalog()
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	order := cluster.Positions(b.cfg.Peers)
	out := wire.ClusterStatusReply{Nodes: b.nodeStates(order)}
	for i := range b.cfg.Memory {
		a := &b.cfg.Memory[i]
		out.Memory = append(out.Memory, wire.MemoryAccount{Name: a.Name(), Used: uint64(a.Used()), Size: uint64(a.Limit()), Full: a.Full()})
	}
	if m.Flags&wire.ClusterStatusGroups != 0 {
		out.Conditions = b.conditions(c.ctx, order)
		reports := b.cfg.Router.CollectReports(c.ctx)
		b.RefreshStats(c.ctx, cat.Topics())
		for t, mp := range cat.Partitions() {
			out.Groups = append(out.Groups, b.groupState(t, mp, reports, order))
			if st, err := b.partition(t, mp).Stats(); err == nil {
				out.Messages = append(out.Messages, st.Messages)
			}
		}
		if len(out.Messages) < len(out.Groups) {
			out.Messages = nil // the reply cannot mark a single count as unknown
		}
	}
	return &out, nil
}

// statsAge is how old the statistics of partitions on other nodes may be in monitoring views.
const statsAge = time.Second

// RefreshStats is Router.AwaitStats for a view that must work during failures, and reports unknown statistics as such.
func (b *Broker) RefreshStats(ctx context.Context, topics iter.Seq[*metadata.Topic]) {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	b.cfg.Router.RefreshStats(ctx, topics, statsAge)
}

// groupState describes a partition's group: by its primary's report when there
// is one, else by what this node knows.
func (b *Broker) groupState(
	t *metadata.Topic, mp metadata.Partition, reports map[group.ID]route.Report, order cluster.Order,
) wire.GroupState {
	g := wire.GroupState{StreamID: t.Stream, TopicID: t.ID, PartitionID: mp.ID, Preferred: order.Of(cluster.NodeID(mp.Preferred))}
	if r, ok := reports[mp.Group()]; ok {
		g.Primary, g.Term, g.Commit = order.Of(r.Node), r.Term, r.Commit
		for _, f := range r.Followers {
			if f.Node = order.Of(cluster.NodeID(uint8(f.Node))); f.Node != wire.NoNode {
				g.Followers = append(g.Followers, f)
			}
		}
		return g
	}
	part := b.partition(t, mp)
	l := part.Leader()
	g.Primary, g.Term = order.Of(l.Leader), l.Term
	if local := part.Local(); local != nil && local.Running() {
		g.Commit = local.CommitIndex()
	}
	return g
}

// conditions are what the nodes say of themselves.
func (b *Broker) conditions(ctx context.Context, order cluster.Order) []string {
	ctx, cancel := context.WithTimeout(ctx, ConditionWait)
	defer cancel()
	all := make([]string, len(order))
	wait := b.cfg.Router.Broadcast(ctx, cluster.Request{Code: cluster.CodeCondition}, func(node uint64, payload []byte) {
		if at := order.Of(node); at != wire.NoNode {
			all[at] = string(payload)
		}
	})
	own := b.Readiness()
	wait()
	all[order.Of(b.cfg.Peers.Self())] = own.String()
	return all
}

// ConditionWait bounds the wait for the conditions of the other nodes, each of which asks the primaries in its turn, and waits for what
// its replicas lack.
const ConditionWait = 2*followWait + 500*time.Millisecond
