package server_test

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// A node that counts as idle forces two garbage collections, which delay its clients.
func TestNodesUnderKafkaClientsAreNotIdle(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		nodes, k := fleet.StartRawKafka(f)
		var idle []func() bool
		for _, node := range nodes.S {
			idle = append(idle, node.IdleSince())
		}
		countIdle := func() (count int) {
			for _, wasIdle := range idle {
				if wasIdle() {
					count++
				}
			}
			return count
		}
		for range 300 {
			k.Want("Produce", k.Append("t", 0), nil)
		}
		if count := countIdle(); count != 0 {
			t.Errorf("%d nodes are idle beside a producer", count)
		}
		for range 10 {
			k.Fetch("t", 0)
		}
		if count := countIdle(); count != 2 {
			t.Errorf("%d nodes are idle beside a consumer of one partition", count)
		}
		if count := countIdle(); count != 3 {
			t.Errorf("%d nodes are idle without requests", count)
		}
	})
}
