package admin

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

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
