package controller

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/metadata"
)

func TestCoordinatorsDoNotCountAsPartitions(t *testing.T) {
	r := newRig(t, 3).seed()
	r.must(Command{Operation: metadata.OpCreateCoordinators}, nil)
	for _, name := range []string{"a", "b", "c", "d"} {
		r.topic(name, 1, 0)
	}
	r.join(3)
	r.converge()
	partitions, coordinators := make([]int, 6), make([]int, 6)
	for g := range groups(r.cat()) {
		for _, id := range g.Members {
			if g.ref == metadata.CoordinatorRef(g.Partition) {
				coordinators[id]++
			} else {
				partitions[id]++
			}
		}
	}
	if slices.Max(partitions)-slices.Min(partitions) > 1 || slices.Max(coordinators)-slices.Min(coordinators) > 1 {
		t.Errorf("the nodes hold %v partitions and %v coordinators", partitions, coordinators)
	}
}
