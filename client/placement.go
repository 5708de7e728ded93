package client

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/wire"
)

// ErrRefused means that the cluster refused to change the placement of replicas. The error's text has the reason.
var ErrRefused = errors.New("refused")

// Placement returns the nodes of the cluster with their zones, states and replica counts, and the running replica moves.
// Whippet servers only.
func (c *Client) Placement(ctx context.Context) (*wire.Placement, error) {
	return get(ctx, c, &wire.GetPlacement{}, new(wire.Placement))
}

// TopicPlacement returns a topic's replication factor and the nodes that hold each partition. Whippet servers only.
func (c *Client) TopicPlacement(ctx context.Context, stream, topic string) (*wire.TopicPlacement, error) {
	return get(ctx, c, &wire.GetTopicPlacement{Stream: ident(stream), Topic: ident(topic)}, new(wire.TopicPlacement))
}

// MoveReplica starts to move a partition's replica from one node to another. [Client.Placement] lists the move until it has finished.
// Whippet servers only.
func (c *Client) MoveReplica(ctx context.Context, stream, topic string, partition uint32, from, to string) error {
	return c.changePlacement(ctx, &wire.MoveReplica{Stream: ident(stream), Topic: ident(topic), Partition: partition, From: from, To: to})
}

// CancelMove returns a partition that is being moved to its previous nodes. Whippet servers only.
func (c *Client) CancelMove(ctx context.Context, stream, topic string, partition uint32) error {
	return c.changePlacement(ctx, &wire.MoveReplica{Stream: ident(stream), Topic: ident(topic), Partition: partition, Cancel: true})
}

// RemoveNode starts to drain a node, or stops draining it. [Client.Placement] lists the node until it has left the cluster.
// The request may be repeated while the node is draining. Whippet servers only.
func (c *Client) RemoveNode(ctx context.Context, req wire.RemoveNode) error {
	return c.changePlacement(ctx, &req)
}

// DiscardPartition replaces a partition that has lost its replicas by an empty one. Its messages and committed offsets are deleted, and
// offsets start again at 0. It is refused for a partition that has a primary, or of which [Client.RecoverPartition] can save something.
// Whippet servers only.
func (c *Client) DiscardPartition(ctx context.Context, stream, topic string, partition uint32) error {
	return c.changePlacement(ctx, &wire.DiscardPartition{Stream: ident(stream), Topic: ident(topic), Partition: partition})
}

func (c *Client) changePlacement(ctx context.Context, req wire.Request) error {
	reply, err := get(ctx, c, req, new(wire.PlacementChange))
	if err != nil {
		return err
	}
	return refusalIn(reply)
}
