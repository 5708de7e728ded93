package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

func (f *fleet) await(what string, done func() bool) {
	f.t.Helper()
	poller := testwait.Poller{MinPause: 100 * time.Millisecond, MaxPause: 100 * time.Millisecond}
	if !poller.Holds(3*testwait.Timeout, done) { // balancing pauses for a minute after a node fails or returns
		for i, s := range f.running {
			t := s.Catalog().NodeTable()
			f.t.Logf("n%d: %s; active %v of %d, metadata %v", i, s.Condition(), t.Active(), len(t.Nodes), t.Metadata.Assignment())
			for p := range s.Catalog().Replicated() {
				f.t.Logf("  partition %d: %v to %v", p.ID, p.Members, p.Target())
			}
		}
		f.t.Fatalf("timed out waiting for %s", what)
	}
}

// settle waits until the cluster consists of the running nodes, all are ready, and every group has reached its replication factor.
func (f *fleet) settle() {
	f.t.Helper()
	f.await(fmt.Sprintf("a cluster of %d nodes", len(f.running)), func() bool {
		for _, s := range f.running {
			cat, count := s.Catalog(), len(f.running)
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

func (f *fleet) entry(on int, name string) *metadata.Node {
	return f.running[on].Catalog().NodeTable().ByName(name)
}

// remove drains node i by way of another one, and waits until it has left.
func (f *fleet) remove(via, i int) {
	f.t.Helper()
	name, s := fmt.Sprint("n", i), f.running[i]
	f.await("the start of the removal", func() bool { return f.running[via].Drain(context.Background(), name, s == nil) == nil })
	f.await("the removal of "+name, func() bool { return f.entry(via, name) == nil })
	if s != nil {
		f.awaitRemoved(i)
	}
}

// awaitFailure returns the error with which node i stops itself.
func (f *fleet) awaitFailure(i int) (err error) {
	f.t.Helper()
	select {
	case err = <-f.running[i].Failed():
	case <-time.After(time.Minute):
		f.t.Fatalf("n%d does not stop", i)
	}
	f.stop(i)
	return err
}

func (f *fleet) awaitRemoved(i int) {
	f.t.Helper()
	if err := f.awaitFailure(i); !errors.Is(err, ErrRemoved) {
		f.t.Fatal(err)
	}
}

// awaitReady is settle for any replication factor.
func (f *fleet) awaitReady() {
	f.t.Helper()
	f.await("all nodes to be ready", func() bool {
		for _, s := range f.running {
			cat := s.Catalog()
			if t := cat.NodeTable(); len(t.Active()) != len(f.running) || t.Metadata.Moving() || s.Condition() != wire.NodeReady {
				return false
			}
			if slices.ContainsFunc(slices.Collect(cat.Replicated()), metadata.Partition.Moving) {
				return false
			}
		}
		return true
	})
}

// grow starts a cluster of one with a message in each partition, and adds nodes up to count.
func (f *fleet) grow(count int) {
	f.t.Helper()
	f.start(1, first)
	f.createTopic(1)
	f.send(1, "a")
	for i := 2; i <= count; i++ {
		f.start(i, joining(1))
	}
	f.settle()
}

// wipe stops nodes and deletes their disks.
func (f *fleet) wipe(nodes ...int) {
	for _, i := range nodes {
		f.stop(i)
		delete(f.disks, i)
	}
}

// awaitFailureDetection waits until each running node knows a running metadata leader, and which of the others are down.
func (f *fleet) awaitFailureDetection() {
	f.t.Helper()
	f.await("the detection of the failed nodes", func() bool {
		for _, s := range f.running {
			for i := range f.processes {
				if s.Host.Alive(uint64(i)) != (f.running[i] != nil) {
					return false
				}
			}
			if f.running[int(s.Store.Metadata().Leadership().Leader)] == nil {
				return false
			}
		}
		return true
	})
}

// awaitReplicas waits until no group moves and the nodes hold these numbers of replicas, in ascending order.
func (f *fleet) awaitReplicas(want ...int) {
	f.t.Helper()
	f.await(fmt.Sprint("replicas ", want), func() bool {
		cat, held := f.running[1].Catalog(), make([]int, len(want))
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

// holdBackCatalog cuts a node off from the nodes 1 to last. The function that it returns ends the cut half a second later.
func (f *fleet) holdBackCatalog(i, last int) (releaseSoon func()) {
	cut := func(on bool) {
		for other := 1; other <= last; other++ {
			f.net.Cut(hostOf(other), hostOf(i), on)
			f.net.Cut(hostOf(i), hostOf(other), on)
		}
	}
	cut(true)
	return func() { time.AfterFunc(500*time.Millisecond, func() { cut(false) }) }
}

// blockInbound drops the connections of nodes 2 and 3 to node 1, but not those of node 1 to them.
func (f *fleet) blockInbound(on bool) {
	f.net.Block(hostOf(2), hostOf(1), on)
	f.net.Block(hostOf(3), hostOf(1), on)
}
