package storage

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// Two nodes return with old disks and continue without n3, which has the only copy of a record. The test follows the remedy of health.
func TestHealthNamesADivergedReplica(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		start := func(i int) { f.Start(i, fleet.Founder(i, 3)) }
		for i := 1; i <= 3; i++ {
			start(i)
		}
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		old := map[int]*vfs.Mem{}
		for i := 1; i <= 2; i++ {
			old[i] = f.Disks[i].KillClone()
		}
		for range 5 {
			f.Send(1, "lost")
		}
		f.Settle()
		f.Stop(3) // its checkpoint records that the entries are committed
		for i := 1; i <= 2; i++ {
			f.Kill(i)
		}
		for i := 1; i <= 2; i++ {
			f.Disks[i] = old[i]
			start(i)
		}
		f.Send(1, "b")
		start(3)
		f.Send(1, "c")

		problem := awaitProblem(f, "acknowledged records that its leader has lost", "replace the node")
		if problem.Node != "n3" {
			t.Errorf("the problem is on %s", problem.Node)
		}
		f.Stop(3)
		delete(f.Disks, 3)
		start(3)
		f.Await("a healthy cluster", func() bool {
			health := healthOf(f)
			return health.UnderReplicatedCount == 0 && len(health.Findings) == 0
		})
	})
}
