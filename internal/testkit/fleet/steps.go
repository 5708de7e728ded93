package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Await waits for a condition. If it does not hold in time, the test fails with the state of each node.
func (f *Fleet) Await(what string, done func() bool) {
	f.T.Helper()
	poller := testwait.Poller{MinPause: 100 * time.Millisecond, MaxPause: 100 * time.Millisecond}
	if !poller.Holds(3*testwait.Timeout, done) { // balancing pauses for a minute after a node fails or returns
		for i, s := range f.Running {
			t := s.Catalog().NodeTable()
			f.T.Logf("n%d: %s; active %v of %d, metadata %v", i, s.Condition(), t.Active(), len(t.Nodes), t.Metadata.Assignment())
			for p := range s.Catalog().Replicated() {
				f.T.Logf("  partition %d: %v to %v", p.ID, p.Members, p.Target())
			}
		}
		f.T.Fatalf("timed out waiting for %s", what)
	}
}

// Settle waits until the cluster consists of the running nodes, all are ready, and every group has reached its replication factor.
func (f *Fleet) Settle() {
	f.T.Helper()
	f.Await(fmt.Sprintf("a cluster of %d nodes", len(f.Running)), func() bool {
		for _, s := range f.Running {
			cat, count := s.Catalog(), len(f.Running)
			t := cat.NodeTable()
			if len(t.Nodes) != count || len(t.Active()) != count || t.Metadata.Moving() || count >= 3 && len(t.Metadata.Members) < 3 {
				return false
			}
			for p := range cat.Replicated() {
				if p.Moving() || len(p.Members) != min(3, count) {
					return false
				}
			}
			if s.Condition() != wire.NodeReady {
				return false
			}
		}
		return true
	})
}

// Entry returns what one node knows about a member of its cluster, or nil.
func (f *Fleet) Entry(on int, name string) *metadata.Node {
	return f.Running[on].Catalog().NodeTable().ByName(name)
}

// Remove drains node i by way of another one, and waits until it has left.
func (f *Fleet) Remove(via, i int) {
	f.T.Helper()
	name, s := fmt.Sprint("n", i), f.Running[i]
	f.Await("the start of the removal", func() bool { return f.Running[via].Drain(context.Background(), name, s == nil) == nil })
	f.Await("the removal of "+name, func() bool { return f.Entry(via, name) == nil })
	if s != nil {
		f.AwaitRemoved(i)
	}
}

// AwaitFailure returns the error with which node i stops itself.
func (f *Fleet) AwaitFailure(i int) (err error) {
	f.T.Helper()
	select {
	case err = <-f.Running[i].Failed():
	case <-time.After(time.Minute):
		f.T.Fatalf("n%d does not stop", i)
	}
	f.Stop(i)
	return err
}

// AwaitRemoved waits until node i stops itself because it was removed.
func (f *Fleet) AwaitRemoved(i int) {
	f.T.Helper()
	if err := f.AwaitFailure(i); !errors.Is(err, server.ErrRemoved) {
		f.T.Fatal(err)
	}
}

// AwaitReady is Settle for any replication factor.
func (f *Fleet) AwaitReady() {
	f.T.Helper()
	f.Await("all nodes to be ready", func() bool {
		for _, s := range f.Running {
			cat := s.Catalog()
			if t := cat.NodeTable(); len(t.Active()) != len(f.Running) || t.Metadata.Moving() || s.Condition() != wire.NodeReady {
				return false
			}
			if slices.ContainsFunc(slices.Collect(cat.Replicated()), metadata.Partition.Moving) {
				return false
			}
		}
		return true
	})
}

// Grow starts a cluster of one with a message in each partition, and adds nodes up to count.
func (f *Fleet) Grow(count int) {
	f.T.Helper()
	f.Start(1, First)
	f.CreateTopic(1)
	f.Send(1, "a")
	for i := 2; i <= count; i++ {
		f.Start(i, Joining(1))
	}
	f.Settle()
}

// Wipe stops nodes and deletes their disks.
func (f *Fleet) Wipe(nodes ...int) {
	for _, i := range nodes {
		f.Stop(i)
		delete(f.Disks, i)
	}
}

// AwaitFailureDetection waits until each running node knows a running metadata leader, and which of the others are down.
func (f *Fleet) AwaitFailureDetection() {
	f.T.Helper()
	f.Await("the detection of the failed nodes", func() bool {
		for _, s := range f.Running {
			for i := range f.processes {
				if s.Host.Alive(uint64(i)) != (f.Running[i] != nil) {
					return false
				}
			}
			if f.Running[int(s.Store.Metadata().Leadership().Leader)] == nil {
				return false
			}
		}
		return true
	})
}

// AwaitReplicas waits until no group moves and the nodes hold these numbers of replicas, in ascending order.
func (f *Fleet) AwaitReplicas(want ...int) {
	f.T.Helper()
	f.Await(fmt.Sprint("replicas ", want), func() bool {
		cat, held := f.Running[1].Catalog(), make([]int, len(want))
		for p := range cat.Replicated() {
			if p.Moving() {
				return false
			}
			for _, id := range p.Members {
				held[id]++
			}
		}
		slices.Sort(held)
		return slices.Equal(held, want)
	})
}

// HoldBackCatalog cuts a node off from the nodes 1 to last. The function that it returns ends the cut half a second later.
func (f *Fleet) HoldBackCatalog(i, last int) (releaseSoon func()) {
	cut := func(on bool) {
		for other := 1; other <= last; other++ {
			f.Net.Cut(HostOf(other), HostOf(i), on)
			f.Net.Cut(HostOf(i), HostOf(other), on)
		}
	}
	cut(true)
	return func() { time.AfterFunc(500*time.Millisecond, func() { cut(false) }) }
}

// BlockInbound drops the connections of nodes 2 and 3 to node 1, but not those of node 1 to them.
func (f *Fleet) BlockInbound(on bool) {
	f.Net.Block(HostOf(2), HostOf(1), on)
	f.Net.Block(HostOf(3), HostOf(1), on)
}
