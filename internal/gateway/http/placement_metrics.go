package http

import "github.com/whippetmq/whippet/internal/node/admin"

// placement adds the metrics of nodes and replica moves. Only the metadata leader reports those of the whole cluster, and the other
// nodes report 0, so that every series can be summed over the nodes.
func (s series) placement(m admin.PlacementMetrics, leadsMetadata bool) {
	s.gauge("whippet_moves_stalled", "Replica moves led by this node that have made no progress for a minute.", float64(m.Stalled))
	s.gauge("whippet_move_remaining_bytes", "Bytes left to copy in the replica moves led by this node.", float64(m.BytesLeft))
	if !leadsMetadata {
		m = admin.PlacementMetrics{}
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
