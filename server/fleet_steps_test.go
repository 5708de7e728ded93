package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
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

// cutLinks stops or resumes the traffic between node i and others. Clients still reach them all.
func (f *fleet) cutLinks(on bool, i int, others ...int) {
	for _, other := range others {
		f.net.Cut(hostOf(i), hostOf(other), on)
		f.net.Cut(hostOf(other), hostOf(i), on)
	}
}

// with runs a client that knows the address of one node.
func (f *fleet) with(i int, use func(context.Context, *client.Client) error) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Options{
		Username: "iggy", Password: "iggy", Dialer: f.dialer(), Addresses: []string{hostOf(i) + ":8090"},
	})
	if err == nil {
		defer c.Close()
		if err = c.Connect(ctx); err == nil {
			err = use(ctx, c)
		}
	}
	if err != nil {
		f.t.Fatalf("client of n%d: %v", i, err)
	}
}

const joinPartitions = 4

func (f *fleet) createTopic(i int) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: joinPartitions})
		}
		return err
	})
}

// send appends a message to each partition, through node i.
func (f *fleet) send(i int, text string) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(joinPartitions) {
			if _, err := c.Send(ctx, "s", "t", wire.PartitionID(p), client.Message{Payload: []byte(text)}); err != nil {
				return err
			}
		}
		return nil
	})
}

// expect reads each partition through node i.
func (f *fleet) expect(i int, want ...string) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(joinPartitions) {
			polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Partition: p, Strategy: wire.FromFirst(), Count: 100})
			if err != nil {
				return err
			}
			var got []string
			for m := range polled.Messages() {
				got = append(got, string(m.Payload))
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("partition %d has %q, want %q", p, got, want)
			}
		}
		return nil
	})
}
