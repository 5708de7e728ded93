package clusterstatus

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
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

func (s *Service) register() {
	conditionCall.Handle(s.cfg.Router, handler.Report(s.cfg.Shutdown.Condition))
	connectionsCall.Handle(s.cfg.Router, handler.Report(s.cfg.Broker.LocalConnections))
	quorumCall.Handle(s.cfg.Router, s.serveQuorum)
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.clusterStatus), Authorize: handler.ReadServers},
		broker.Command{Run: broker.Handle(s.getConnections), Authorize: handler.ReadServers, Timeout: store.SyncWait},
	)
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
		out.Conditions = s.Conditions(ctx, order)
		reports := s.cfg.Router.CollectReports(ctx)
		handler.RefreshStats(ctx, s.cfg.Router, cat.Topics())
		for t, mp := range cat.Partitions() {
			out.Groups = append(out.Groups, s.groupState(t, mp, reports, order))
			if st, err := s.cfg.Router.Partition(store.KeyOf(t, mp)).Stats(); err == nil {
				out.Messages = append(out.Messages, st.Stored())
			}
		}
		if len(out.Messages) < len(out.Groups) {
			out.Messages = nil // the reply cannot mark a single count as unknown
		}
	}
	return &out, nil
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
	part := s.cfg.Router.Partition(store.KeyOf(t, mp))
	l := part.Leader()
	g.Primary, g.Term = order.Of(l.Leader), l.Term
	if local := part.Local(); local != nil && local.Running() {
		g.Commit = local.CommitIndex()
	}
	return g
}

// Conditions are what the nodes say of themselves.
func (s *Service) Conditions(ctx context.Context, order cluster.Order) []string {
	ctx, cancel := context.WithTimeout(ctx, handler.ConditionWait)
	defer cancel()
	all := make([]string, len(order))
	byNode := conditionCall.All(ctx, s.cfg.Router, route.None{})
	for i, node := range order {
		all[i] = byNode[node]
	}
	return all
}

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
		if st, err := s.cfg.Router.Partition(store.KeyOf(t, mp)).Stats(); err == nil {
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

// DescribeReplicas is ReplicaState by what this node knows.
func (s *Service) DescribeReplicas(mp metadata.Partition, leader int32) wire.KafkaPartition {
	serving := func(replica uint8) bool { return s.cfg.Broker.Node(replica).Serving() }
	return ReplicaState(mp, leader, serving, func(replica uint8) bool {
		return s.cfg.Router.InSync(mp.Group(), uint64(leader+1), cluster.NodeID(replica))
	})
}

// ReplicaState describes the replicas of a group. leader is the last one known, or negative; it counts only while it has a majority.
func ReplicaState(mp metadata.Partition, leader int32, alive, inSync func(uint8) bool) wire.KafkaPartition {
	p := wire.KafkaPartition{ID: mp.ID, Leader: wire.NoNode}
	for _, node := range mp.Replicas() {
		if p.Replicas = append(p.Replicas, uint32(node)); !alive(node) {
			p.Offline = append(p.Offline, uint32(node))
		} else if inSync(node) {
			p.InSync = append(p.InSync, uint32(node))
		}
	}
	// During a move the voters may already differ from the members.
	if leader >= 0 && alive(uint8(leader)) && (len(p.Replicas) > 2*len(p.Offline) || mp.Moving()) {
		p.Leader = uint32(leader)
	}
	return p
}
