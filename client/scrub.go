package client

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// ScrubOptions are the options of [Client.StartScrub].
type ScrubOptions struct {
	// Node is the name of the node to scrub. Empty selects all nodes.
	Node string
	// Rate limits the bytes per second that each node reads. 0 is 64 MiB.
	Rate uint64
}

// StartScrub makes nodes verify and repair all their segments, and returns without waiting. A pass that is running starts over. A node
// whose result has an Error may not have started. Whippet servers only.
func (c *Client) StartScrub(ctx context.Context, o ScrubOptions) ([]wire.NodeScrub, error) {
	return c.scrub(ctx, &wire.StartScrub{Node: o.Node, Rate: o.Rate})
}

// ScrubStatus returns the progress of the scrub on a node, or on all if the name is empty. Whippet servers only.
func (c *Client) ScrubStatus(ctx context.Context, node string) ([]wire.NodeScrub, error) {
	return c.scrub(ctx, &wire.GetScrub{Node: node})
}

func (c *Client) scrub(ctx context.Context, q wire.Request) ([]wire.NodeScrub, error) {
	reply, err := get(ctx, c, q, new(wire.ScrubStatus))
	if err != nil {
		return nil, err
	}
	return reply.Nodes, reply.Refusal.Err()
}
