package replica

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// A recovery election does not wait for a dead node, which may learn of its death only after the new leader's first append.
func TestContradictedLogIsDiscardedOnceNodeWasDeclaredDead(t *testing.T) {
	r := newRig(t, vfs.NewMem(1))
	r.step(appendOf(2, 3, 0, 0, 3, 1, 2, 3))
	for _, tt := range []struct{ dead, last uint64 }{{dead: 2, last: 3}, {dead: 1, last: 0}} {
		if err := r.g.Mover().Assign(membership.Assignment{Dead: []uint64{tt.dead}}); err != nil {
			t.Fatal(err)
		}
		r.step(appendOf(3, 4, 1, 1, 0, 4, 4))
		r.tick(2)
		if last := r.g.Log().LastIndex(); last != tt.last {
			t.Errorf("node %d is dead: the log of node 1 ends at %d, want %d", tt.dead, last, tt.last)
		}
	}
}
