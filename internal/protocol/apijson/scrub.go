package apijson

import "github.com/whippetmq/whippet/wire"

// ScrubOptions start a pass of the scrub.
type ScrubOptions struct {
	Node string `json:"node"`
	Rate uint64 `json:"rate"`
}

// NodeScrub is the state of the scrub on one node.
type NodeScrub struct {
	Node            string `json:"node"`
	Error           string `json:"error,omitempty"`
	Running         bool   `json:"running"`
	Rate            uint64 `json:"rate"`
	VerifiedBytes   uint64 `json:"verified_bytes"`
	TotalBytes      uint64 `json:"total_bytes"`
	LastCompleted   uint64 `json:"last_completed"`
	Repaired        uint64 `json:"repaired"`
	DamagedSegments uint64 `json:"damaged_segments"`
}

// ScrubStatus is the state of the scrub on some nodes.
type ScrubStatus struct {
	Nodes []NodeScrub `json:"nodes"`
}

// ScrubStatusOf converts the nodes of a reply.
func ScrubStatusOf(nodes []wire.NodeScrub) ScrubStatus {
	return ScrubStatus{each(nodes, func(n *wire.NodeScrub) NodeScrub { return NodeScrub(*n) })}
}

// Reply converts the status back.
func (s ScrubStatus) Reply() wire.Reply {
	return &wire.ScrubStatus{Nodes: each(s.Nodes, func(n *NodeScrub) wire.NodeScrub { return wire.NodeScrub(*n) })}
}
