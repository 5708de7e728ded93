package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// Founders that were removed and emptied found a second cluster with the same name, ID and secret, at the seed addresses of the first.
func TestRefoundedClusterIsAnotherCluster(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 2; i++ {
			f.Start(i, fleet.Founder(i, 2))
		}
		f.Settle()
		f.Start(3, fleet.Joining(1))
		f.Start(4, fleet.Joining(1))
		f.Settle()
		for i := 1; i <= 2; i++ {
			f.Remove(3, i)
			delete(f.Disks, i)
		}
		f.Stop(3)
		f.Stop(4)
		for i := 1; i <= 2; i++ {
			f.Start(i, fleet.Founder(i, 2))
		}
		f.Settle()

		f.Start(3, fleet.Joining(1)) // without a leader it exchanges node tables with its seed
		time.Sleep(5 * time.Second)  // virtual
		for i, s := range f.Running {
			select {
			case err := <-s.Failed():
				t.Fatalf("n%d: %v", i, err)
			default:
			}
		}
		f.Start(4, fleet.Joining(1))
		f.CreateTopic(1)
		f.CreateTopic(3)
		f.Refused(5, "belong to different clusters", fleet.Joining(1, 3))
	})
}
