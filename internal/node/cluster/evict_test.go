package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

func TestBalancerTakesPrimariesOffDrainingNodes(t *testing.T) {
	now := time.Now()
	b := NewBalancer(BalancerConfig{})
	b.up = map[uint64]time.Time{1: now, 2: now, 3: now, 5: now} // node 4 is down
	var groups []metadata.Partition
	for i, members := range [][]uint8{{0, 1, 2}, {0, 1, 2}, {0, 1, 2}, {0}, {0, 3, 4}, {0, 1}} {
		groups = append(groups, metadata.Partition{ID: uint32(i), Created: 9, Members: members})
		b.led[groups[i].Group()] = 1
	}
	b.later[groups[5].Group()] = now.Add(time.Second)
	draining := drainingNodes(&metadata.NodeTable{Nodes: []metadata.Node{
		{ID: 0, State: metadata.NodeDraining}, {ID: 1, State: metadata.NodeActive}, {ID: 4, State: metadata.NodeDraining},
	}})
	got := b.evict(now, groups, map[uint64]int{1: 6, 2: 1}, draining)
	if want := []move{{groups[0].Group(), 1, 3}, {groups[1].Group(), 1, 2}, {groups[2].Group(), 1, 3}}; !slices.Equal(got, want) {
		t.Errorf("moves %v, want %v", got, want)
	}
}
