package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// rawWorker uses the queue "q" over one connection.
type rawWorker struct {
	*fleet.Raw
	wire.QueueRef
}

// startQueueNodes returns a cluster in which node i leads partition i of a topic with a queue, and a worker on node 0.
func startQueueNodes(f *fleet.Fleet, options ...wire.Option) (*fleet.Nodes, rawWorker) {
	n := fleet.StartNodes(f, nil)
	fleet.Eventually(f.T, func() bool { return n.S[0].Catalog().InService() })
	f.Settle()
	w := newRawWorker(n.Login(0), 3, options...)
	for i := 0; i < 3 && len(options) == 0; i++ {
		n.Settled(w.Stream, w.Topic)
		n.Move(w.Stream, w.Topic, uint32(i), i)
	}
	return n, w
}

func newRawWorker(r *fleet.Raw, partitions uint32, options ...wire.Option) rawWorker {
	w := rawWorker{r, wire.QueueRef{Name: "q"}}
	w.Stream, w.Topic = r.NewTopic(partitions, options...)
	w.manage(&wire.PutQueue{QueueRef: w.QueueRef, Create: true}, 0)
	return w
}

func (w rawWorker) manage(q wire.Request, want wire.ErrorCode) (reply wire.Queues) {
	w.T.Helper()
	if w.Must(q, &reply); reply.Refusal.Code != want {
		w.T.Fatalf("%v: got %v (%v), want %v", q.Code(), reply.Refusal.Code, &reply.Refusal, want)
	}
	return reply
}

func (w rawWorker) progress() []wire.QueuePartition {
	w.T.Helper()
	return w.manage(&wire.GetQueues{QueueRef: w.QueueRef}, 0).Queues[0].Partitions
}

func (w rawWorker) put(partition uint32, texts ...string) {
	w.Send(w.Stream, w.Topic, wire.PartitionID(partition), texts...)
}

func (w rawWorker) ask(count uint32, wait time.Duration, acks ...wire.Acknowledgement) {
	w.Write(w.Frame(&wire.ReceiveMessages{QueueRef: w.QueueRef, Count: count, WaitMillis: uint32(wait.Milliseconds()), Acks: acks}))
}

// rawDeliveries is a reply with its messages as TEXT#DELIVERY, and an accept for each.
type rawDeliveries struct {
	wire.Deliveries
	texts   []string
	accepts []wire.Acknowledgement
}

func (w rawWorker) reply() (d rawDeliveries) {
	w.T.Helper()
	payload, err := w.Read().Payload()
	if err == nil {
		err = d.Decode(payload)
	}
	if err != nil {
		w.T.Fatal(err)
	}
	for _, p := range d.Partitions {
		for m, n := range p.Messages() {
			d.texts = append(d.texts, fmt.Sprintf("%.20s#%d", m.Payload, n))
			d.accepts = append(d.accepts, wire.Acknowledgement{Receipt: p.Receipt(m.Offset), Count: 1, Kind: wire.AckAccept})
		}
	}
	return d
}

// expect makes a number of requests, which must return these messages in any order.
func (w rawWorker) expect(requests int, count uint32, wait time.Duration, want ...string) (accepts []wire.Acknowledgement) {
	w.T.Helper()
	var got []string
	for range requests {
		w.ask(count, wait)
		d := w.reply()
		got, accepts = append(got, d.texts...), append(accepts, d.accepts...)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.T.Fatalf("received %q, want %q", got, want)
	}
	return accepts
}

func TestQueueIsServedAcrossPrimaries(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, w := startQueueNodes(f, wire.Option{Key: metadata.OptReplicationFactor, Value: wire.Uint32Value(1)})
		for p := range uint32(3) {
			w.put(p, fmt.Sprint("a", p), fmt.Sprint("b", p))
		}
		acks := w.expect(3, 1, 0, "a0#1", "a1#1", "a2#1") // no partition is drained before the others
		unknown, lost := acks[0], acks[1]
		unknown.Receipt.Partition, lost.Kind = 3, wire.AckRenew
		other := rawWorker{n.Login(1), w.QueueRef}
		other.ask(9, 0, append(acks, unknown, lost)...)
		if d := other.reply(); len(d.texts) != 1 || d.LockMillis != 30_000 || len(d.Failed) != 2 || d.Failed[0].Index != 3 ||
			d.Failed[0].Refusal.Code != wire.ErrStaleReceipt || d.Failed[1].Index != 4 || d.Failed[1].Refusal.Code != wire.ErrLockLost {
			t.Errorf("received %q, with the failures %+v", d.texts, d.Failed)
		}
		for _, p := range w.progress() {
			if p.Start != 1 || p.End != 2 || p.Backlog != 1 {
				t.Errorf("progress %+v", p)
			}
		}

		reset := func(at wire.QueuePosition) wire.Request {
			return &wire.ResetQueue{QueueRef: w.QueueRef, QueuePosition: at}
		}
		w.manage(reset(wire.QueuePosition{To: "middle"}), wire.ErrInvalidQueue)
		w.Want(reset(wire.QueuePosition{To: wire.QueueToLatest, Partition: wire.SomePartition(3)}), wire.ErrPartitionNotFound)
		w.manage(reset(wire.QueuePosition{To: wire.QueueToLatest}), 0)
		w.manage(reset(wire.QueuePosition{To: wire.QueueToOffset, Value: 1, Partition: wire.SomePartition(2)}), 0)
		w.expect(2, 9, 0, "b2#1")

		n.Crash(2)
		fleet.Eventually(t, func() bool { return !n.S[0].Host.Alive(3) && n.Leader() != 2 })
		down := slices.IndexFunc(w.progress(), func(p wire.QueuePartition) bool { return p.Unavailable })
		if down < 0 {
			t.Fatal("the partition of a dead node is reported as available")
		}
		w.manage(reset(wire.QueuePosition{To: wire.QueueToEarliest}), wire.ErrTransientNotAccepted)
		w.put(uint32(down+1)%3, "c")
		w.expect(2, 9, 0, "c#1")
	})
}

func TestIdleWorkersShareTheirWatches(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, producer := startQueueNodes(f)
		var workers []rawWorker
		for i := range 1000 {
			if i%100 == 0 {
				workers = append(workers, rawWorker{n.Login(0), producer.QueueRef})
			}
			workers[i/100].ask(1, 20*time.Second)
		}
		time.Sleep(time.Second)
		calls := &n.S[1].Router.Counters.Served
		before := calls.Load()
		producer.put(1, "x")
		if time.Sleep(time.Second); calls.Load()-before > 12 {
			t.Errorf("one message caused %d calls to its primary", calls.Load()-before)
		}
		if p := producer.progress()[1]; p.Locked != 1 {
			t.Errorf("progress %+v", p)
		}

		began := time.Now()
		producer.put(2, slices.Repeat([]string{"y"}, 499)...)
		fleet.Eventually(t, func() bool { return producer.progress()[2].Locked == 499 })
		producer.manage(&wire.DeleteQueue{QueueRef: producer.QueueRef}, 0)
		delivered, refused := 0, 0
		for i := range 1000 {
			d := workers[i/100].reply()
			if delivered += len(d.texts); d.Refusal.Code == wire.ErrQueueNotFound {
				refused++
			}
		}
		if delivered != 500 || refused != 500 || time.Since(began) > time.Second {
			t.Errorf("%d got a message and %d saw the deletion, after %v", delivered, refused, time.Since(began))
		}
	})
}

func TestWaitingWorkerFollowsThePrimaries(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, w := startQueueNodes(f)
		producer := rawWorker{n.Login(1), w.QueueRef}
		after := func(partition uint32, limit time.Duration, event func()) {
			t.Helper()
			w.ask(1, 30*time.Second)
			time.Sleep(time.Second)
			event()
			producer.put(partition, "x")
			sent := time.Now()
			d := w.reply()
			if len(d.texts) != 1 || time.Since(sent) > limit {
				t.Fatalf("received %q after %v", d.texts, time.Since(sent))
			}
			w.Must(&wire.AcknowledgeMessages{QueueRef: w.QueueRef, Acks: d.accepts}, nil)
		}
		after(2, 10*time.Millisecond, func() {})
		after(0, 200*time.Millisecond, func() { n.Move(w.Stream, w.Topic, 0, 2) })
		after(3, 200*time.Millisecond, func() {
			producer.Must(&wire.CreatePartitions{Stream: w.Stream, Topic: w.Topic, PartitionsCount: 1}, nil)
		})
		after(1, 10*time.Millisecond, func() { n.Isolate(2, true) })
		after(2, 200*time.Millisecond, func() { time.Sleep(3 * time.Second) })

		n.Isolate(0, true)
		time.Sleep(3 * time.Second)
		w.Want(&wire.ReceiveMessages{QueueRef: w.QueueRef, Count: 1}, wire.ErrTransientNotAccepted) // unknown is not empty
	})
}

// The cut is silent, so the primary still has its lease when the acknowledgement arrives.
func TestIsolatedPrimaryConfirmsNoAccept(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, w := startQueueNodes(f)
		time.Sleep(5 * time.Second) // the primary gets its lease
		w.put(0, "a")
		accepts := w.expect(1, 1, 0, "a#1")
		f.CutLinks(true, 0, 1, 2)
		var reply wire.Deliveries
		w.Must(&wire.AcknowledgeMessages{QueueRef: w.QueueRef, Acks: accepts}, &reply)
		if len(reply.Failed) != 1 || reply.Failed[0].Refusal.Code != wire.ErrTransientNotCommitted {
			t.Errorf("got the failures %+v, want an unknown outcome", reply.Failed)
		}
	})
}

func TestQueueAppliesAccessControl(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		s := f.StartStandalone(file.Configure)
		root := newRawWorker(fleet.Login(t, s), 1)
		root.Must(&wire.CreateUser{Username: "ann", Password: "password", Permissions: wire.RootPermissions()}, nil)
		root.Must(&wire.AlterQuotas{Changes: []wire.QuotaChange{
			{Entity: wire.QuotaEntity{{Type: "user", Name: "ann"}}, QuotaValue: wire.QuotaValue{Key: "consumer_byte_rate", Value: 10_000}},
		}}, nil)
		ann, began := rawWorker{fleet.Dial(t, s), root.QueueRef}, time.Now()
		ann.Login("ann", "password")
		for range 20 {
			root.put(0, strings.Repeat("x", 10_000))
			root.Must(&wire.AcknowledgeMessages{QueueRef: root.QueueRef, Acks: ann.expect(1, 1, 0, strings.Repeat("x", 20)+"#1")}, nil)
		}
		if took := time.Since(began); took < 8*time.Second {
			t.Errorf("200 kB at 10 kB/s took %v", took)
		}

		time.Sleep(5 * time.Second) // pays off the debt
		ann.ask(1, 20*time.Second)
		time.Sleep(time.Second)
		root.Must(&wire.UpdatePermissions{User: wire.Name("ann")}, nil)
		root.put(0, "secret")
		if code := ann.Read().Code(); code != wire.ErrUnauthorized {
			t.Errorf("a receive that outlasted its permission: %v", code)
		}
		root.expect(1, 1, time.Second, "secret#1")

		group := wire.KafkaGroupRef{Stream: root.Stream, Topic: root.Topic, Name: "g"}
		initTransactor(root.Raw, "creates the coordinators")
		root.Must(&wire.SetKafkaOffsets{Group: group, Offsets: []wire.KafkaOffset{{}}}, nil)
		root.manage(&wire.PutQueue{QueueRef: wire.QueueRef(group), Create: true}, wire.ErrQueueConflict)
		root.manage(&wire.ResetQueue{QueueRef: root.QueueRef, QueuePosition: wire.QueuePosition{To: wire.QueueToLatest}}, 0)
		root.manage(&wire.DeleteQueue{QueueRef: root.QueueRef}, 0)
		f.StopAll()
		file.Want(t, []string{"secret"}, "event=access user=ann operation=READ", "event=denied user=ann operation=READ",
			"operation=PutQueue resource=GROUP:q", "operation=ResetQueue details=latest", `operation=DeleteQueue details=.t"`)
	})
}

func TestQueuesAreRestored(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.Standalone)
		f.Start(2, fleet.Standalone)
		w := newRawWorker(fleet.Login(t, f.Running[1]), 2)
		w.manage(&wire.PutQueue{QueueRef: w.QueueRef, Update: true, Configs: map[string]string{wire.QueueStart: "latest"}}, 0)
		w.put(1, "a", "b", "c", "d")
		accepts := w.expect(1, 3, 0, "a#1", "b#1", "c#1")
		w.Must(&wire.AcknowledgeMessages{QueueRef: w.QueueRef, Acks: slices.Delete(accepts, 1, 2)}, nil)
		vault := &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
		manifest, err := backup.Create(t.Context(), f.Connect(1), vault, backup.Options{})
		for i := 0; i < 2 && err == nil; i++ { // a restore can be repeated
			err = backup.Restore(t.Context(), f.Connect(2), vault, manifest)
		}
		if err != nil {
			t.Fatal(err)
		}
		w.Raw = fleet.Login(t, f.Running[2])
		w.expect(1, 9, 0, "b#1", "d#1")
		if q := w.manage(&wire.GetQueues{AllTopics: true}, 0).Queues[0]; q.Owner != "iggy" || q.Configs[wire.QueueStart] != "latest" {
			t.Errorf("restored %+v", q)
		}
	})
}

func TestWaitingReceiveDelaysNeitherAcksNorShutdown(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.Standalone)
		w := newRawWorker(fleet.Login(t, f.Running[1]), 1)
		w.put(0, "a")
		ack := w.expect(1, 1, 0, "a#1")[0]
		ack.Kind = wire.AckReturn

		c, receive := f.LoginFrames011(1), &wire.ReceiveMessages{QueueRef: w.QueueRef, Count: 1, WaitMillis: 30_000}
		began, delivered := time.Now(), 0
		c.Start(receive)
		c.Start(receive)
		c.Start(&wire.AcknowledgeMessages{QueueRef: w.QueueRef, Acks: []wire.Acknowledgement{ack}}) // passes both
		for i := range 3 {
			if i == 2 {
				f.Stop(1) // answers the request that still waits
			}
			var d wire.Deliveries
			if reply := c.Read(); d.Decode(reply.Body) != nil || d.Refusal.Code != 0 || len(d.Failed) > 0 {
				t.Fatalf("reply %d: %+v", i, reply)
			}
			delivered += len(d.Partitions)
		}
		if delivered != 1 || time.Since(began) > time.Second {
			t.Errorf("%d deliveries after %v", delivered, time.Since(began))
		}
	})
}

func TestWorkerThatDoesNotReadIsLimited(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		s := f.StartStandalone()
		w := newRawWorker(fleet.Login(t, s), 1)
		deaf, polls := rawWorker{fleet.Login(t, s), w.QueueRef}, &s.Memory[memory.Polls]
		deaf.Conn.(*simnet.Conn).LimitWindow(1)
		for range 24 {
			deaf.ask(1, 30*time.Second)
			w.put(0, strings.Repeat("x", 1<<20))
		}
		began := time.Now()
		if w.expect(1, 1, time.Second, strings.Repeat("x", 20)+"#1"); time.Since(began) > 10*time.Millisecond {
			t.Errorf("another worker waited for %v", time.Since(began))
		}
		if used := polls.Used() >> 20; used < 8 || used > 20 {
			t.Errorf("its replies hold %d MiB, want about 16", used)
		}
		_ = deaf.Conn.Close()
		fleet.Eventually(t, func() bool { return polls.Used() == 0 })
	})
}

// TestConcurrentWorkers is for the race detector.
func TestConcurrentWorkers(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		s := f.StartStandalone()
		w := newRawWorker(fleet.Login(t, s), 3)
		producer, seen := rawWorker{fleet.Login(t, s), w.QueueRef}, map[string]bool{}
		for i := range uint32(60) {
			w.ask(1, 30*time.Second)
			producer.put(i%3, fmt.Sprint(i))
		}
		for range 60 {
			for _, text := range w.reply().texts {
				seen[text] = true
			}
		}
		if len(seen) != 60 {
			t.Errorf("60 requests got %d different messages", len(seen))
		}
	})
}
