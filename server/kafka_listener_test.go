package server

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/cluster"
)

func TestMissingListeners(t *testing.T) {
	nodes := []cluster.Node{
		{Node: config.Node{ReplicaID: 0, Ports: config.Ports{Kafka: 1}}, Kafka: map[string]string{"external": "a:1", "new": "a:2"}},
		{Node: config.Node{ReplicaID: 1, Ports: config.Ports{Kafka: 1}}, Kafka: map[string]string{"external": "b:1"}},
		{Node: config.Node{ReplicaID: 2}},
	}
	all := []string{"", "external"}
	for open := range len(all) + 1 {
		if got := missingListeners(nodes, 2, all[:open]); !slices.Equal(got, all[open:]) {
			t.Errorf("with %q: %q", all[:open], got)
		}
	}
}
