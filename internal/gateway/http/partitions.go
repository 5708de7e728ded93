package http

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// partitionState is a partition's offsets on this node, and the state of its replicas.
type partitionState struct {
	ID       uint32         `json:"id"`
	First    *uint64        `json:"first_offset"` // nil in an empty partition
	Last     *uint64        `json:"last_offset"`
	Start    *uint64        `json:"start_offset"`
	End      *uint64        `json:"end_offset"`
	Messages *uint64        `json:"messages"`
	Bytes    *uint64        `json:"bytes"`
	Segments *uint32        `json:"segments"`
	Replicas []replicaState `json:"replicas"` // nil without the permission to read servers
	Gaps     []gap          `json:"gaps,omitempty"`
}

type gap struct {
	First uint64 `json:"start_offset"`
	Next  uint64 `json:"end_offset"`
}

type replicaState struct {
	Node      string  `json:"node"`
	Primary   bool    `json:"primary"`
	Reachable bool    `json:"reachable"`
	Lag       *uint64 `json:"lag"` // committed log entries that it lacks; nil = unknown
}

// listPartitions describes the partitions of a topic. Iggy's clients ask for a page, whose entries have other fields.
func listPartitions(c *call) error {
	if c.hasPageParameters() {
		return partitionsPage(c)
	}
	stream, topic := c.stream(), c.topic()
	if c.err != nil {
		return c.err
	}
	access, err := c.access()
	if err != nil {
		return err
	}
	status, err := c.g.cfg.Admin.Status.TopicStatus(c.r.Context(), access, stream, topic)
	if err != nil {
		return err
	}
	all := make([]partitionState, len(status.Stats))
	for i, st := range status.Stats {
		p := &all[i]
		p.ID = uint32(i)
		if st != nil {
			p.Messages, p.Bytes, p.Segments = new(st.Stored()), &st.Bytes, &st.Segments
			p.Start, p.End = &st.FirstOffset, &st.NextOffset
			for _, g := range st.Gaps() {
				p.Gaps = append(p.Gaps, gap(g))
			}
			if st.Messages > 0 {
				p.First, p.Last = &st.FirstOffset, &st.CurrentOffset
			}
		}
		if status.Groups != nil {
			p.Replicas = viewReplicas(status.Nodes, &status.Groups[i])
		}
	}
	return c.json(all)
}

// viewReplicas derives each replica's lag from the primary's report. A match index of 0 means that the follower has not responded to
// this primary yet, so its lag is unknown.
func viewReplicas(nodes []wire.NodeState, g *wire.GroupState) []replicaState {
	replicas := make([]replicaState, len(nodes))
	for i, n := range nodes {
		r := replicaState{Node: n.Name, Primary: uint32(i) == g.Primary, Reachable: n.Reachable}
		at := slices.IndexFunc(g.Followers, func(f wire.FollowerState) bool { return f.Node == uint32(i) })
		if r.Primary && r.Reachable {
			r.Lag = new(uint64(0))
		} else if at >= 0 && g.Followers[at].Match > 0 {
			r.Lag = new(g.Commit - min(g.Commit, g.Followers[at].Match))
		}
		replicas[i] = r
	}
	return replicas
}
