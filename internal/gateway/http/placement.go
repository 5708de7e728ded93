package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/node/admin/placementadmin"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type nodePlacement struct {
	Name      string `json:"name"`
	Zone      string `json:"zone"`
	State     string `json:"state"`
	Reachable bool   `json:"reachable"`
	Replicas  uint32 `json:"replicas"`
	Obstacle  string `json:"obstacle"`
}

func viewPlacement(p *wire.Placement) any {
	return struct {
		Nodes           []nodePlacement `json:"nodes"`
		Moves           []apijson.Move  `json:"moves"`
		UnderReplicated uint32          `json:"under_replicated"`
	}{each(p.Nodes, func(n *wire.NodePlacement) nodePlacement { return nodePlacement(*n) }), apijson.MovesOf(p.Moves), p.UnderReplicated}
}

// moveReplica starts to move a partition's replica to another node.
func moveReplica(c *call) error {
	var b struct{ From, To string }
	c.body(&b, "from", "to")
	return c.changePlacement(&wire.MoveReplica{
		Stream: c.stream(), Topic: c.topic(), Partition: c.number("partition_id"), From: b.From, To: b.To,
	})
}

func cancelMove(c *call) error {
	return c.changePlacement(&wire.MoveReplica{Stream: c.stream(), Topic: c.topic(), Partition: c.number("partition_id"), Cancel: true})
}

// removeNode starts to drain a node.
func removeNode(c *call) error {
	var b struct{ Dead, Discard bool }
	c.body(&b)
	return c.changePlacement(&wire.RemoveNode{Name: c.r.PathValue("node"), Dead: b.Dead, Discard: b.Discard})
}

func cancelRemoval(c *call) error {
	return c.changePlacement(&wire.RemoveNode{Name: c.r.PathValue("node"), Undo: true})
}

// changePlacement responds when the change has started.
func (c *call) changePlacement(q wire.Request) error {
	reply, err := ask[*wire.PlacementChange](c, q)
	if err != nil {
		return err
	}
	if reason := reply.Refusal; reason != "" {
		return &problem{http.StatusConflict, "placement_refused", reason}
	}
	return c.empty(http.StatusAccepted)
}

// placement adds the metrics of nodes and replica moves. Only the metadata leader reports those of the whole cluster, and the other
// nodes report 0, so that every series can be summed over the nodes.
func (s series) placement(m placementadmin.PlacementMetrics, leadsMetadata bool) {
	s.gauge("whippet_moves_stalled", "Replica moves led by this node that have made no progress for a minute.", float64(m.Stalled))
	s.gauge("whippet_move_remaining_bytes", "Bytes left to copy in the replica moves led by this node.", float64(m.BytesLeft))
	if !leadsMetadata {
		m = placementadmin.PlacementMetrics{}
	}
	const byLeader = " Reported by the controller; 0 on other nodes."
	s.gauge("whippet_under_replicated_partitions", "Partitions with fewer in-sync replicas than their replication factor."+byLeader,
		float64(m.UnderReplicated))
	s.gauge("whippet_moves_running", "Replica moves in the cluster."+byLeader, float64(m.Moving))
	states, unreachable := map[string]int{"joining": 0, "active": 0, "draining": 0}, 0
	for _, n := range m.Nodes {
		if states[n.State]++; !n.Reachable {
			unreachable++
		}
	}
	for state, count := range states {
		s.gauge("whippet_nodes", "Nodes in the cluster, by state."+byLeader, float64(count), "state", state)
	}
	s.gauge("whippet_nodes_unreachable", "Nodes that the controller cannot reach; 0 on other nodes.", float64(unreachable))
}
