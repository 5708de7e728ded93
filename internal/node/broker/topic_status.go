package broker

import (
	"context"
	"slices"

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

// TopicStatus returns the status of a topic that the user may read. Any goroutine may call it.
func (c *Conn) TopicStatus(ctx context.Context, who Identity, stream, topic wire.Identifier) (status TopicStatus, err error) {
	b, a := c.b, c.callerOf(who)
	if a.user == metadata.NoUser {
		return status, wire.ErrUnauthorized
	}
	t, err := a.topic(metadata.ActionDescribeTopic, stream, topic)
	if err != nil {
		return status, err
	}
	_ = b.cfg.Router.AwaitStats(ctx, slices.Values([]*metadata.Topic{t})) // a partition without statistics is reported as such
	status.Stats = make([]*partition.Stats, len(t.Partitions))
	for i, mp := range t.Partitions {
		if st, err := b.partition(t, mp).Stats(); err == nil {
			status.Stats[i] = &st.Stats
		}
	}
	if !a.may(metadata.ActionReadServers, metadata.ClusterResource()) {
		return status, nil
	}
	reports := b.cfg.Router.CollectTopicReports(ctx, t)
	order := cluster.Positions(b.cfg.Peers)
	status.Nodes = b.nodeStates(order)
	for _, mp := range t.Partitions {
		status.Groups = append(status.Groups, b.groupState(t, mp, reports, order))
	}
	return status, nil
}
