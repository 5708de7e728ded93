package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// transferLeader answers 9002 once the other node leads.
func (c *Conn) transferLeader(bound *binding, m *wire.TransferLeader) (wire.Reply, error) {
	b := c.b
	a, to := c.caller(bound.user), b.cfg.Peers.Find(m.Target)
	switch err := a.cluster(metadata.ActionManageServers); {
	case err != nil:
		return nil, err
	case a.cat.CheckPins(bound.pins) != nil:
		return nil, wire.ErrStalePin
	case m.Target != "" && to == 0:
		return nil, wire.ErrResourceNotFound
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	id, resource := b.meta.Group(), metadata.ClusterResource()
	var preferred metadata.SetPreferred
	if m.Kind == wire.TransferPartition {
		t, err := findTopic(a.cat, m.Stream, m.Topic)
		if err != nil {
			return nil, err
		}
		part := b.findPartition(t, m.Partition)
		switch {
		case part == nil:
			return nil, errNoPartition
		case to != 0 && !t.Partitions[part.ID].Holds(uint8(to-1)):
			return nil, wire.ErrResourceNotFound // the node has no replica
		case !part.AwaitStart(ctx, partitionWait):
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
		res := b.cfg.Router.Commit(ctx, &metadata.Command{Operation: metadata.OpSetPreferred, Body: preferred.Append(nil)})
		c.caller(bound.user).logRequest(m, &res)
		return res.Code()
	}
	if code := prefer(to); code != 0 { // first, or the balancer may move the primary back at once
		return nil, code
	}
	leader, code := b.cfg.Router.TransferLeadership(ctx, id, to)
	if code == 0 && to == 0 {
		if code = prefer(leader.Leader); code == wire.ErrTransientNotAccepted {
			code = wire.ErrTransientNotCommitted // the leadership has moved, and a retry would move it again
		}
	}
	if code != 0 {
		return nil, code
	}
	c.audit.admin(bound.user, "TransferLeader", resource, "partition", m.Partition, "leader", b.cfg.Peers.Name(leader.Leader))
	return &wire.TransferLeaderReply{Term: leader.Term, Node: b.cfg.Peers.Name(leader.Leader)}, nil
}
