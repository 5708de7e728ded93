package access

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// Three equal clusters get the same commands: on the leader of all groups, on a follower, and on a node without a replica.
func TestTheNodeDoesNotMatter(t *testing.T) {
	t.Parallel()
	var onLeader []string
	for _, entry := range []int{1, 2, emptyMachine} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			r := startTour(f, tourLayout{entry: entry, primaries: 1, coordinators: 1})
			r.visitFeatures()
			r.visitLostNode()
			for _, info := range wire.Commands() {
				if !info.Legacy && !isApplicationCommand(info.Code) && !r.succeeded[info.Code] {
					t.Errorf("%s has not succeeded: it needs a call of tour.ask in its cases_*_test.go", info.Name)
				}
			}
			got := slices.Concat(r.transcript, r.auditEvents(), []string{"the end"})
			if entry == 1 {
				onLeader = got
			}
			for i := range min(len(got), len(onLeader)) {
				if got[i] != onLeader[i] {
					t.Errorf("on n%d:\n%s\non the leader:\n%s", entry, got[i], onLeader[i])
				}
			}
		})
	}
}
