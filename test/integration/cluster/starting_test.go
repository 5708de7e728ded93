package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A send waits for its own partition, and not for the others of its topic or stream, of which a restart has thousands to open.
func TestSendWhileOthersStart(t *testing.T) {
	t.Parallel()
	goOn := make(chan struct{})
	defer close(goOn)
	s := fleet.Start(t, nil, fleet.WithFS(vfs.NewFaulty(fleet.ModestDisk{FS: vfs.OS()}, func(op vfs.Op) error {
		if op.Kind == vfs.OpList && strings.Contains(op.Name, "/partitions/0-") {
			<-goOn
		}
		return nil
	})))
	r := fleet.Login(t, s)
	r.Must(&wire.CreateStream{Name: "s"}, nil)
	r.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 2}, nil)

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := client.Connect(ctx, "iggy://iggy:iggy@"+s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Send(ctx, "s", "t", wire.PartitionID(1), client.Message{Payload: []byte("a")}); err != nil {
		t.Error(err)
	}
}

// restartWithoutLogs creates a topic with a message in each partition, and restarts n3, which opens no partition until release is called.
func restartWithoutLogs(f *fleet.Fleet) (release func()) {
	for i := 1; i <= 3; i++ {
		f.Start(i, fleet.Founder(i, 3))
	}
	f.Settle()
	f.CreateTopic(1)
	f.Stop(3)
	f.Send(1, "first")
	return startWithoutLogs(f)
}

// startWithoutLogs starts n3, which opens no partition until release is called.
func startWithoutLogs(f *fleet.Fleet, changes ...func(*server.Config)) (release func()) {
	goOn := make(chan struct{})
	f.Fault = func(op vfs.Op) error {
		if op.Kind == vfs.OpList && strings.Contains(op.Name, "/partitions/") {
			<-goOn
		}
		return nil
	}
	f.Start(3, append([]func(*server.Config){fleet.Founder(3, 3)}, changes...)...)
	return func() { close(goOn) }
}

// A worker's session returns to a node as soon as that has restarted.
func TestQueueIsServedWhileTheLocalReplicaStarts(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		defer restartWithoutLogs(f)()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		q := f.Connect(3, client.WithRouting(false)).Queue("s", "t", "jobs")
		jobs, err := q.Receive(ctx, 1, 5*time.Second)
		if err != nil || len(jobs) != 1 {
			t.Fatalf("received %d jobs: %v", len(jobs), err)
		}
		err = q.Acknowledge(ctx, jobs[0].Accept())
		if err != nil {
			t.Error(err)
		}
	})
}

func TestTransactionsCommitWhileTheLocalReplicaStarts(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		defer restartWithoutLogs(f)()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		c := f.Connect(3, client.WithRouting(false))
		for id := range 6 { // n3 leads the coordinators of some, and sends their markers
			transactor, err := c.Transactor(ctx, fmt.Sprint(id))
			for i := 0; i < 2 && err == nil; i++ { // the second needs the markers of the first
				err = transactor.Do(ctx, func(tx *client.Tx) error {
					tx.Send("s", "t", client.Message{Payload: []byte("a")})
					return nil
				})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Other nodes lead all partitions, so nothing but the local replicas is missing.
func TestClientsAreServedWhileTheLocalReplicaStarts(t *testing.T) {
	t.Parallel()
	for _, routing := range []bool{false, true} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			defer restartWithoutLogs(f)()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			c := f.Connect(3, client.WithRouting(routing))
			_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("second")})
			if err != nil {
				t.Fatalf("routing %t: %v", routing, err)
			}
			err = c.FlushUnsavedBuffer(ctx, "s", "t", 0, true)
			if err != nil {
				t.Fatalf("routing %t: %v", routing, err)
			}
			polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 10})
			if err != nil || polled.Count != 2 {
				t.Fatalf("routing %t: polled %+v: %v", routing, polled, err)
			}
			consumer := c.Consumer("s", "t", "reader")
			read := 0
			for m, err := range consumer.Messages(ctx) {
				if err != nil {
					t.Fatalf("routing %t: after %d messages: %v", routing, read, err)
				}
				err = consumer.Commit(ctx, m)
				if err != nil {
					t.Fatalf("routing %t: %v", routing, err)
				}
				read++
				if read == fleet.JoinPartitions+1 {
					return
				}
			}
			t.Errorf("routing %t: read %d messages", routing, read)
		})
	}
}

// An error would make Iggy's client leave the node, and with it the group.
func TestMemberGetsNoErrorIfThePrimaryFailsWhileTheLocalReplicaStarts(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		defer restartWithoutLogs(f)()
		stream, topic, group := wire.Name("s"), wire.Name("t"), wire.Name("g")
		c := f.LoginFrames011(3)
		c.Persist(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"})
		c.Persist(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: group})
		n3 := f.Running[3]
		st := n3.Catalog().KafkaTopic("s.t")
		part := n3.Router.Partition(store.KeyOf(st, st.Partitions[0]))
		f.Await("the announcement", part.Follows)
		primary := int(part.Leader().Leader)
		f.CutLinks(true, primary, 3-primary, 3)
		reply := c.Do(&wire.PollMessages{
			Consumer: wire.GroupConsumer(group), Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Count: 1,
			Strategy: wire.FromFirst(),
		})
		if reply.Status != 0 {
			t.Errorf("%+v", reply)
		}
		f.CutLinks(false, primary, 3-primary, 3)
	})
}
