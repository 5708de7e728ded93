package admin

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

var conditionCall = route.NodeCall[route.None, string]{
	Code: cluster.CodeCondition, Effect: command.Read, Request: route.Empty, Reply: (*route.Coder).Text, Bare: true,
}

var connectionsCall = route.NodeCall[route.None, *wire.Connections]{
	Code: cluster.CodeConnections, Effect: command.Read, Request: route.Empty, Reply: route.Message[wire.Connections], Bare: true, Large: true,
}

var quorumCall = route.MetadataCall[route.None, store.QuorumStatus]{Code: cluster.CodeQuorum, Effect: command.Read}

func (s *Service) registerStatus() {
	conditionCall.Handle(s.cfg.Router, report(s.condition))
	connectionsCall.Handle(s.cfg.Router, report(s.cfg.Broker.LocalConnections))
	quorumCall.Handle(s.cfg.Router, s.serveQuorum)
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.clusterStatus), Authorize: readServers},
		broker.Command{Run: broker.Handle(s.getConnections), Authorize: readServers, Timeout: store.SyncWait},
	)
}

// report serves a call in which a node describes itself.
func report[T any](describe func() T) func(context.Context, route.None) (T, error) {
	return func(context.Context, route.None) (T, error) { return describe(), nil }
}

// clusterStatus asks the primaries for what only they know.
func (s *Service) clusterStatus(ctx context.Context, _ *broker.Access, m *wire.ClusterStatus) (wire.Reply, error) {
	cat := s.cfg.Metadata.Catalog()
	order := cluster.Positions(s.cfg.Peers)
	out := wire.ClusterStatusReply{Nodes: s.cfg.Broker.NodeStates(order)}
	for i := range s.cfg.Memory {
		a := &s.cfg.Memory[i]
		out.Memory = append(out.Memory, wire.MemoryAccount{Name: a.Name(), Used: uint64(a.Used()), Size: uint64(a.Limit()), Full: a.Full()})
	}
	if m.Flags&wire.ClusterStatusGroups != 0 {
		out.Conditions = s.conditions(ctx, order)
		reports := s.cfg.Router.CollectReports(ctx)
		s.refreshStats(ctx, cat.Topics())
		for t, mp := range cat.Partitions() {
			out.Groups = append(out.Groups, s.groupState(t, mp, reports, order))
			if st, err := s.partition(t, mp).Stats(); err == nil {
				out.Messages = append(out.Messages, st.Stored())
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
func (s *Service) refreshStats(ctx context.Context, topics iter.Seq[*metadata.Topic]) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	s.cfg.Router.RefreshStats(ctx, topics, statsAge)
}

// groupState describes a partition's group: by its primary's report when there
// is one, else by what this node knows.
func (s *Service) groupState(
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
	part := s.partition(t, mp)
	l := part.Leader()
	g.Primary, g.Term = order.Of(l.Leader), l.Term
	if local := part.Local(); local != nil && local.Running() {
		g.Commit = local.CommitIndex()
	}
	return g
}

// conditions are what the nodes say of themselves.
func (s *Service) conditions(ctx context.Context, order cluster.Order) []string {
	ctx, cancel := context.WithTimeout(ctx, conditionWait)
	defer cancel()
	all := make([]string, len(order))
	byNode := conditionCall.All(ctx, s.cfg.Router, route.None{})
	for i, node := range order {
		all[i] = byNode[node]
	}
	return all
}

// conditionWait bounds the wait for the conditions of the other nodes, each of which asks the primaries in its turn, and waits for what
// its replicas lack.
const conditionWait = 2*store.SyncWait + 500*time.Millisecond

func (s *Service) getConnections(ctx context.Context, _ *broker.Access, _ *wire.GetConnections) (wire.Reply, error) {
	peers, byNode := s.cfg.Peers, connectionsCall.All(ctx, s.cfg.Router, route.None{})
	all := &wire.Connections{Node: peers.Name(peers.Self())}
	for _, node := range cluster.Positions(peers) {
		if list := byNode[node]; list != nil {
			all.Connections = append(all.Connections, list.Connections...)
		} else {
			all.Unreachable = append(all.Unreachable, peers.Name(node))
		}
	}
	return all, nil
}

// MetadataQuorum asks the metadata leader for the state of its group.
func (s *Service) MetadataQuorum(ctx context.Context) (store.QuorumStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	return quorumCall.Call(ctx, s.cfg.Router, route.None{})
}

func (s *Service) serveQuorum(ctx context.Context, _ route.None) (store.QuorumStatus, error) {
	return s.cfg.Store.Metadata().QuorumStatus(ctx)
}

// TopicStatus describes the partitions of a topic, by id. Nodes and Groups are nil for a user who may not read servers.
type TopicStatus struct {
	Stats  []*partition.Stats // nil = the local replica is not running, or no other can be reached
	Nodes  []wire.NodeState
	Groups []wire.GroupState
}

// TopicStatus returns the status of a topic that the user may read.
func (s *Service) TopicStatus(ctx context.Context, a *broker.Access, stream, topic wire.Identifier) (status TopicStatus, err error) {
	if a.User() == metadata.NoUser {
		return status, wire.ErrUnauthorized
	}
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, stream, topic)
	if err != nil {
		return status, err
	}
	_ = s.cfg.Router.AwaitStats(ctx, slices.Values([]*metadata.Topic{t})) // a partition without statistics is reported as such
	status.Stats = make([]*partition.Stats, len(t.Partitions))
	for i, mp := range t.Partitions {
		if st, err := s.partition(t, mp).Stats(); err == nil {
			status.Stats[i] = &st.Stats
		}
	}
	if !a.May(metadata.ActionReadServers, metadata.ClusterResource()) {
		return status, nil
	}
	reports := s.cfg.Router.CollectTopicReports(ctx, t)
	order := cluster.Positions(s.cfg.Peers)
	status.Nodes = s.cfg.Broker.NodeStates(order)
	for _, mp := range t.Partitions {
		status.Groups = append(status.Groups, s.groupState(t, mp, reports, order))
	}
	return status, nil
}
