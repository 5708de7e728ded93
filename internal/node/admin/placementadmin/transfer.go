package placementadmin

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// transferLeader returns once the other node leads.
func (s *Service) transferLeader(ctx context.Context, a *broker.Access, m *wire.TransferLeader) (wire.Reply, error) {
	to := s.cfg.Peers.Find(m.Target)
	switch {
	case a.Catalog.CheckPins(metadata.PinsOf(ctx)) != nil:
		return nil, wire.ErrStalePin
	case m.Target != "" && to == 0:
		return nil, wire.ErrResourceNotFound
	}
	id, resource := s.cfg.Store.Metadata().Group(), metadata.ClusterResource()
	var preferred metadata.SetPreferred
	if m.Kind == wire.TransferPartition {
		t, err := broker.ResolveTopic(a.Catalog, m.Stream, m.Topic)
		if err != nil {
			return nil, err
		}
		mp, exists := t.Partition(m.Partition)
		if !exists {
			return nil, wire.ErrPartitionNotFound
		}
		part := s.cfg.Router.Partition(store.KeyOf(t, mp))
		switch {
		case to != 0 && !mp.Holds(uint8(to-1)):
			return nil, wire.ErrResourceNotFound // the node has no replica
		case !part.AwaitStart(ctx, store.StartWait):
			return nil, wire.ErrTransientNotAccepted
		}
		id, preferred = part.GroupID(), metadata.SetPreferred{Stream: t.Stream, Topic: t.ID, Partition: part.ID, Created: part.Created}
		resource = metadata.TopicResource(t)
	}
	prefer := func(node uint64) wire.ErrorCode {
		if m.Kind != wire.TransferPartition || !m.Keep || node == 0 {
			return 0
		}
		preferred.Replica = uint8(node - 1)
		res := s.cfg.Router.Commit(ctx, &metadata.Command{Operation: metadata.OpSetPreferred, Body: preferred.Append(nil)})
		a.LogRequest(m, &res)
		return res.Code()
	}
	if code := prefer(to); code != 0 { // first, or the balancer may move the primary back at once
		return nil, code
	}
	leader, code := s.cfg.Router.TransferLeadership(ctx, id, to)
	if code == 0 && to == 0 {
		if code = prefer(leader.Leader); code == wire.ErrTransientNotAccepted || code == wire.ErrStalePin {
			code = wire.ErrTransientNotCommitted // the leadership has moved, and a retry would move it again
		}
	}
	if code != 0 {
		return nil, code
	}
	a.Audit(nil, 0, "TransferLeader", resource, "partition", m.Partition, "leader", s.cfg.Peers.Name(leader.Leader))
	return &wire.TransferLeaderReply{Term: leader.Term, Node: s.cfg.Peers.Name(leader.Leader)}, nil
}

// ElectPreferred makes the preferred replica the leader of a partition. The caller has authorized that. Calls may share an Access while
// nothing else uses it.
func (s *Service) ElectPreferred(ctx context.Context, a *broker.Access, t *metadata.Topic, mp metadata.Partition) error {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	err := s.cfg.Router.TransferPartition(ctx, mp.Group(), cluster.NodeID(mp.Preferred))
	if err == nil {
		a.Audit(nil, 0, "ElectLeader", metadata.TopicResource(t), "partition", mp.ID)
	}
	return err
}
