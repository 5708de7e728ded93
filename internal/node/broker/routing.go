package broker

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// attach answers 14.
func attach(_ context.Context, a *Access, m *wire.AttachConsumerSession) (wire.Reply, error) {
	c := a.c
	if !c.caughtUp(max(m.Watermark, m.Session)) {
		return nil, wire.ErrTransientNotAccepted
	}
	attachment := m.Attachment
	if c.b.checkAttachment(&attachment, a.user) != nil {
		return nil, wire.ErrStaleClient
	}
	c.attached = &attachment
	c.routing.Store(true)
	c.b.leases.link(c, attachment.ClientID)
	return nil, nil
}

// routePoll answers 103: the node that serves a poll with auto-commit.
func routePoll(_ context.Context, a *Access, q *wire.GetPollRouting) (wire.Reply, error) {
	c := a.c
	switch {
	case !q.AutoCommit:
		return nil, wire.ErrInvalidCommand
	case q.Consumer.Kind == wire.ConsumerGroup && !q.Partition.Given:
		return nil, wire.ErrInvalidIdentifier
	}
	action := metadata.ActionRoute
	if q.Consumer.Kind == wire.ConsumerGroup { // a member's route is of no use to a sender
		action = metadata.ActionPoll
	}
	t, err := a.caller().resolveConsumer(a.bound.client, action, noGroupCheck, q.Consumer, q.Stream, q.Topic, q.Partition.ID)
	switch {
	case err != nil:
		return nil, err
	case t.Kind == wire.ConsumerGroup && !t.Polls:
		return nil, wire.ErrConsumerGroupPartitionNotOwned
	}
	part, sends := c.b.cfg.Router.Partition(t.Key), c.queues[t.Key.GroupID()]
	if sends == nil || !sends.barrier.Load() {
		return c.awaitRoute(a.bound, part)
	}
	// The barrier must be lifted in the order of the connection's requests, so this lookup is not detached, and cannot wait.
	reply, err := c.describeRoute(a.bound, part, 0)
	if err == nil {
		sends.lift()
	}
	return reply, err
}

// routeOffset answers 123: the node that stores a consumer's offset.
func routeOffset(_ context.Context, a *Access, q *wire.GetConsumerOffsetRouting) (wire.Reply, error) {
	t, err := a.caller().resolveConsumer(a.bound.client, metadata.ActionPoll, noGroupCheck, q.Consumer, q.Stream, q.Topic, q.Partition.ID)
	if err == nil {
		err = t.CheckOwner()
	}
	if err != nil {
		return nil, err
	}
	return a.c.awaitRoute(a.bound, a.c.b.cfg.Router.Partition(t.Key))
}

// awaitRoute is describeRoute that waits for a partition that is starting or electing its primary.
func (c *Conn) awaitRoute(bound *binding, part *route.Partition) (wire.Reply, error) {
	if part.Available() {
		return c.describeRoute(bound, part, 0)
	}
	return c.Detached.read(func() (wire.Reply, error) { return c.describeRoute(bound, part, partitionWait) })
}

// describeRoute names the primary of a partition.
func (c *Conn) describeRoute(bound *binding, part *route.Partition, wait time.Duration) (wire.Reply, error) {
	server := part.AwaitServer(c.ctx, wait)
	if server == 0 {
		return nil, wire.ErrTransientNotAccepted
	}
	leader, nodes := c.b.cfg.Peers.Name(server), c.roster().Nodes
	at := slices.IndexFunc(nodes, func(n wire.Node) bool { return n.Name == leader })
	if at < 0 {
		return nil, wire.ErrTransientNotAccepted
	}
	// Such a lookup is never detached. The importer reads at the primary without attaching a session.
	if !c.extended.Load() && !c.info.isSoftware("whippet-import") {
		c.checkLink(bound.client, server)
	}
	return &wire.Route{
		Session: wire.Attachment{ClientID: bound.client, Session: bound.session, Watermark: max(c.watermark.Load(), c.b.position())},
		Primary: nodes[at],
	}, nil
}

// checkAttachment fails unless the attached session exists and belongs to the user.
func (b *Broker) checkAttachment(a *wire.Attachment, user uint32) error {
	if a == nil {
		return wire.ErrUnauthenticated
	}
	if s, ok := b.cfg.Metadata.Session(a.ClientID); !ok || s.ID != a.Session || s.User != user {
		return wire.ErrStaleClient
	}
	return nil
}

// forwards reports whether the connection's writes are forwarded to other nodes, because its client cannot route them.
func (c *Conn) forwards() bool { return c.forwarding() && !c.routing.Load() }
