package server

import (
	"testing"
	"time"
)

// Founders that were removed and emptied found a second cluster with the same name, ID and secret, at the seed addresses of the first.
func TestRefoundedClusterIsAnotherCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 2; i++ {
			f.start(i, founder(i, 2))
		}
		f.settle()
		f.start(3, joining(1))
		f.start(4, joining(1))
		f.settle()
		for i := 1; i <= 2; i++ {
			f.remove(3, i)
			delete(f.disks, i)
		}
		f.stop(3)
		f.stop(4)
		for i := 1; i <= 2; i++ {
			f.start(i, founder(i, 2))
		}
		f.settle()

		f.start(3, joining(1))      // without a leader it exchanges node tables with its seed
		time.Sleep(5 * time.Second) // virtual
		for i, s := range f.running {
			select {
			case err := <-s.Failed():
				t.Fatalf("n%d: %v", i, err)
			default:
			}
		}
		f.start(4, joining(1))
		f.createTopic(1)
		f.createTopic(3)
		f.refused(5, "belong to different clusters", joining(1, 3))
	})
}
