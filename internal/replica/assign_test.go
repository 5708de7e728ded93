package replica

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// The metadata group gets assignments from its own catalog and from peers, so they arrive in any order.
func TestOlderAssignmentOfTheSameEpochIsIgnored(t *testing.T) {
	m := newRig(t, vfs.NewMem(1)).g.Mover()
	for _, tt := range []struct {
		index      uint64
		dead, want []uint64
	}{
		{index: 5, dead: []uint64{3}, want: []uint64{3}},
		{index: 4, want: []uint64{3}},
		{index: 9, dead: []uint64{3}, want: []uint64{3}},
		{index: 7, want: []uint64{3}},
		{index: 10},
	} {
		if err := m.Assign(membership.Assignment{Dead: tt.dead, TableIndex: tt.index}); err != nil {
			t.Fatal(err)
		}
		if got := m.assignment.Load().Dead; !slices.Equal(got, tt.want) {
			t.Errorf("after table %d: dead %v, want %v", tt.index, got, tt.want)
		}
	}
}
