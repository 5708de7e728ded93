package server

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
)

// listenerPause is how often this node's Kafka listeners are compared with those of the others.
const listenerPause = time.Second

// watchKafkaListeners keeps a node from leading while it lacks a Kafka listener, because Kafka's requests are never forwarded.
func (s *Server) watchKafkaListeners(ctx context.Context) {
	var open, reported []string
	for _, p := range s.ports.kafka {
		open = append(open, p.config.Name)
	}
	for running := true; running; running = clock.Sleep(ctx, listenerPause) {
		missing := missingListeners(s.mesh.Listed(), uint8(s.self-1), open)
		if slices.Equal(missing, reported) {
			continue
		}
		reported = missing
		s.host.SetFault(health.NoKafkaListener, len(missing) > 0)
		for _, name := range missing {
			s.log.Error("this node lacks a Kafka listener of the other nodes, and leads only what they cannot: "+
				"check its kafka settings and that the port is free, then restart it", "listener", cmp.Or(name, "main"))
		}
	}
}

// missingListeners returns the listeners that at least half of the nodes have, and that are not open. With a lower threshold, a rolling
// restart that adds a listener would move all leaders to the first node. The main listener has no name.
func missingListeners(nodes []cluster.Node, self uint8, open []string) (missing []string) {
	counts := map[string]int{}
	for _, n := range nodes {
		if n.ReplicaID == self {
			continue
		}
		for name := range n.Kafka {
			counts[name]++
		}
		if n.Ports.Kafka != 0 && n.Kafka[""] == "" {
			counts[""]++
		}
	}
	for name, count := range counts {
		if 2*count >= len(nodes) && !slices.Contains(open, name) {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	return missing
}
