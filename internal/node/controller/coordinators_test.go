package controller

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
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

func TestCoordinatorWithALogIsDiscardedOnlyInAStalledMove(t *testing.T) {
	r := newRig(t, 3).seed()
	r.must(Command{Operation: metadata.OpCreateCoordinators}, nil)
	r.join(1)
	ref := metadata.CoordinatorRef(r.cat().Coordinators()[0])
	r.must(StartMove(r.cat(), r.view, ref, "n0", "n3"))
	discard := func(logs map[uint8]bool) (Command, error) {
		return DiscardCoordinator(r.cat(), r.view, r.group(ref), logs)
	}
	oneLog := map[uint8]bool{0: false, 1: false, 2: false, 3: true}
	r.refused("n3: its replica has data")(discard(oneLog))

	r.view.Moves = ProgressOf(r.cat(), nil, r.group(ref).MoveStarted()+uint64(UnreportedStall.Microseconds()))
	r.refused("n3: its replica is starting")(discard(map[uint8]bool{0: false, 1: false, 2: false}))
	r.refused("its replica has data")(discard(map[uint8]bool{0: true, 1: true, 2: true, 3: false}))
	r.must(discard(oneLog))
}
