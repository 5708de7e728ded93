package server

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
)

// restartSuperseded starts a founder again as soon as it has left its second cluster, as "whippet server" does.
func restartSuperseded(f *fleet, i, founders int) {
	f.t.Helper()
	if err := f.awaitFailure(i); !errors.Is(err, cluster.ErrSuperseded) {
		f.t.Fatal(err)
	}
	f.start(i, founder(i, founders))
}

// Four of five founders are emptied. The first to meet the survivor restarts as a replacement while the other three still have a leader.
func TestReplacementTakesNoEntriesFromSecondCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		start := func(from int) {
			for i := from; i <= 5; i++ {
				f.start(i, founder(i, 5))
			}
		}
		start(1)
		f.createTopic(1)
		f.send(1, "a")
		f.settle()
		f.stop(1)
		f.wipe(2, 3, 4, 5)
		start(2)
		f.await("the second cluster", func() bool { return f.running[2].Condition() == "ready" })
		others := []int{2, 3, 4, 5}
		if others[0] == f.running[2].KnownMetadataLeader() {
			slices.Reverse(others)
		}
		early, others := others[0], others[1:]
		for _, i := range others {
			f.net.Cut(hostOf(1), hostOf(i), true)
		}
		f.start(1, founder(1, 5))
		restartSuperseded(f, early, 5)
		time.Sleep(500 * time.Millisecond) // virtual: less than the pause between two dials
		if f.running[early].Catalog().Bootstrapped() {
			t.Fatalf("n%d has the catalog of the second cluster", early)
		}
		for _, i := range others {
			f.net.Cut(hostOf(1), hostOf(i), false)
		}
		for _, i := range others {
			restartSuperseded(f, i, 5)
		}
		for _, s := range f.running { // some partitions have lost all their replicas, so not all nodes become ready
			f.await("the survivor's topic", func() bool { return s.Catalog().KafkaTopic("s.t") != nil })
		}
	})
}

// The copy is taken while n3 has never run, so it still has the mark of a founder that may belong to a second cluster.
func TestFounderStartsFromCopyTakenBeforeAllFoundersConnected(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, founder(1, 3))
		f.start(2, founder(2, 3))
		f.createTopic(1)
		f.send(1, "a")
		f.stop(2)
		old := f.disks[2].KillClone()
		f.start(2, founder(2, 3))
		f.start(3, founder(3, 3))
		f.settle()
		f.stop(2)
		f.send(1, "b")
		f.disks[2] = old
		f.start(2, founder(2, 3))
		select {
		case err := <-f.running[2].Failed():
			t.Fatal(err)
		case <-time.After(5 * time.Second):
		}
		f.settle()
		f.expect(2, "a", "b")
	})
}
