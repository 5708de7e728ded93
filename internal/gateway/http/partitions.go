package http

import (
	"errors"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// partitionState is a partition's offsets on this node, and the state of its replicas.
type partitionState struct {
	ID       uint32         `json:"id"`
	First    *uint64        `json:"first_offset"` // nil in an empty partition
	Last     *uint64        `json:"last_offset"`
	Messages *uint64        `json:"messages"`
	Bytes    *uint64        `json:"bytes"`
	Segments *uint32        `json:"segments"`
	Replicas []replicaState `json:"replicas"` // nil without the permission to read servers
}

type replicaState struct {
	Node      string  `json:"node"`
	Primary   bool    `json:"primary"`
	Reachable bool    `json:"reachable"`
	Lag       *uint64 `json:"lag"` // committed log entries that it lacks; nil = unknown
}

// listPartitions describes the partitions of a topic.
func listPartitions(c *call) error {
	q := &wire.GetTopic{Stream: c.stream(), Topic: c.topic()}
	if c.err != nil {
		return c.err
	}
	reply, err := c.get(q)
	if err != nil {
		return err
	}
	topic := reply.(*wire.TopicDetails)
	all := each(topic.Partitions, func(p *wire.Partition) partitionState {
		v := partitionState{ID: p.ID, Messages: &p.MessagesCount, Bytes: &p.SizeBytes, Segments: &p.SegmentsCount}
		if p.MessagesCount > 0 {
			v.First, v.Last = new(p.CurrentOffset-min(p.CurrentOffset, p.MessagesCount-1)), &p.CurrentOffset
		}
		return v
	})
	identity, err := c.get(&wire.IdentifyTopic{Stream: q.Stream, Topic: q.Topic})
	if err != nil {
		return err
	}
	reply, err = c.get(&wire.ClusterStatus{Flags: wire.ClusterStatusGroups})
	if errors.Is(err, wire.ErrUnauthorized) {
		return c.json(all)
	} else if err != nil {
		return err
	}
	status := reply.(*wire.ClusterStatusReply)
	for _, g := range status.Groups {
		if g.StreamID == identity.(*wire.TopicIdentityWithEpoch).StreamID && g.TopicID == topic.ID && int(g.PartitionID) < len(all) {
			all[g.PartitionID].Replicas = viewReplicas(status.Nodes, &g)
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
