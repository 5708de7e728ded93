package broker

import (
	"context"
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/group"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/route"
	"github.com/whippetmq/whippet/wire"
)

// clusterStatus answers 9003. What only a primary knows is asked of its node.
func (c *Conn) clusterStatus(bound *binding, m *wire.ClusterStatus) (wire.Reply, error) {
	b := c.b
	cat := b.cfg.Metadata.Catalog()
	if !cat.Allows(bound.user, metadata.RuleReadServers, 0, 0) {
		return nil, wire.ErrUnauthorized
	}
	var out wire.ClusterStatusReply
	leader := b.meta.Leadership().Leader
	for i, n := range b.cfg.Roster(c.peer.Address.Addr()).Nodes {
		id := uint64(i) + 1
		st := wire.NodeState{Name: n.Name, Role: wire.RoleFollower, Reachable: true, StartCounter: b.cfg.StartCounter}
		if id != b.cfg.Peers.Self() {
			st.Reachable, st.StartCounter = b.cfg.Peers.Alive(id), b.cfg.Peers.Starts(id)
		}
		if id == leader {
			st.Role = wire.RoleLeader
		}
		out.Nodes = append(out.Nodes, st)
	}
	for i := range b.cfg.Memory {
		a := &b.cfg.Memory[i]
		out.Memory = append(out.Memory, wire.MemoryAccount{Name: a.Name(), Used: uint64(a.Used()), Size: uint64(a.Size), Full: a.Full()})
	}
	if m.Flags&wire.ClusterStatusGroups != 0 {
		out.Conditions = b.conditions(c.ctx, len(out.Nodes))
		reports := b.cfg.Router.CollectReports(c.ctx, true)
		b.refreshStats(c.ctx, cat.Topics())
		for t, mp := range cat.Partitions() {
			out.Groups = append(out.Groups, b.groupState(t, mp, reports))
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

// refreshStats is Router.AwaitStats for a view that must work during failures, and reports unknown statistics as such.
func (b *Broker) refreshStats(ctx context.Context, topics iter.Seq[*metadata.Topic]) {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	b.cfg.Router.RefreshStats(ctx, topics, statsAge)
}

// groupState describes a partition's group: by its primary's report when there
// is one, else by what this node knows.
func (b *Broker) groupState(t *metadata.Topic, mp metadata.Partition, reports map[group.ID]route.Report) wire.GroupState {
	g := wire.GroupState{StreamID: t.Stream, TopicID: t.ID, PartitionID: mp.ID, Primary: wire.NoNode, Preferred: uint32(mp.Preferred)}
	if r, ok := reports[mp.Group()]; ok {
		g.Primary, g.Term, g.Commit, g.Followers = uint32(r.Node-1), r.Term, r.Commit, r.Followers
		return g
	}
	part := b.partition(t, mp)
	l := part.Leader()
	if g.Term = l.Term; l.Leader != 0 {
		g.Primary = uint32(l.Leader - 1)
	}
	if local := part.Local(); local != nil && local.Running() {
		g.Commit = local.CommitIndex()
	}
	return g
}

// conditions are what the nodes say of themselves.
func (b *Broker) conditions(ctx context.Context, nodes int) []string {
	ctx, cancel := context.WithTimeout(ctx, conditionWait)
	defer cancel()
	all := make([]string, nodes)
	wait := b.cfg.Router.Broadcast(ctx, cluster.Request{Code: cluster.CodeCondition}, func(node uint64, payload []byte) {
		all[node-1] = string(payload)
	})
	own := b.Readiness()
	wait()
	all[b.cfg.Peers.Self()-1] = own.String()
	return all
}

// conditionWait bounds the wait for the conditions of the other nodes, each of which asks the primaries in its turn, and waits for what
// its replicas lack.
const conditionWait = 2*followWait + 500*time.Millisecond
