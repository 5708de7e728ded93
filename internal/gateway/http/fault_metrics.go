package http

import (
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/broker"
)

// faults adds all series of this node, and those of other nodes while they have the fault: a hung node may not answer its own scrapes.
func (s series) faults(b *broker.Broker) {
	for i, n := range b.NodeFaults() {
		for fault := range health.Faults {
			if present := n.Condition.Has(fault); present || i == 0 {
				s.gauge("whippet_node_fault", "1 while a node has a fault that makes it transfer its leaderships.", number(present),
					"name", n.Name, "fault", fault.String())
			}
		}
	}
}
