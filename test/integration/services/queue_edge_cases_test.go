package services

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestQueueResetPastTheEndIsRefused(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		w := newRawWorker(fleet.Login(t, f.StartStandalone()), 2)
		w.put(0, "a", "b")
		w.put(1, "c")
		reset := &wire.ResetQueue{QueueRef: w.QueueRef, QueuePosition: wire.QueuePosition{To: wire.QueueToOffset, Value: 2}}
		if reason := w.manage(reset, wire.ErrInvalidQueue).Refusal.Reason; !strings.Contains(reason, "end offset 1 of partition 1") {
			t.Errorf("the reason is %q", reason)
		}
		w.expect(2, 9, 0, "a#1", "b#1", "c#1")
		reset.Partition = wire.SomePartition(0)
		w.manage(reset, 0)
	})
}

// A consumer that has lost its connection is still processing its records. One that closes its session is not.
func TestOrderedQueueKeepsTheLocksOfADisconnectedShareConsumer(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := startShareNode(f, wire.QueueOrderByKey+"=true")
		f.ProduceJobs(0, "a1", "a2")
		a, b, began := k.ShareConsumer("a"), k.ShareConsumer("b"), time.Now()
		a.Fetch("a1:1")
		n.Check(a.Close())
		b.Fetch("a1:2", fleet.ShareWaiting)
		fleet.WantTook(t, "the redelivery", began, 30*time.Second)
		b.Fetch("", shareEpoch(-1))
		k.ShareConsumer("c").Fetch("a1:3")
	})
}

// An ordered queue commits its locks, which a partition on a full disk cannot do.
func TestStalledPartitionDoesNotWithholdLockedMessages(t *testing.T) {
	for name, receive := range map[string]func(*fleet.Tenants, *fleet.RawKafka) time.Time{
		"Kafka": func(_ *fleet.Tenants, k *fleet.RawKafka) time.Time {
			c, began := k.ShareConsumer("a"), time.Now()
			c.Fetch("a:1", func(r *kmsg.ShareFetchRequest) {
				r.Topics[0].Partitions = []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}, {Partition: 1}}
			})
			return began
		},
		"Go": func(n *fleet.Tenants, _ *fleet.RawKafka) time.Time {
			began := time.Now()
			got, err := n.Root.Queue(metadata.KafkaStream, "t", "g").Receive(n.T.Context(), 10, 0)
			if n.Check(err); len(got) != 1 || string(got[0].Payload) != "a" {
				n.T.Errorf("received %v", got)
			}
			return began
		},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n, k := startShareNode(f, wire.QueueOrderByKey+"=true")
				_, err := n.Root.Queue(metadata.KafkaStream, "t", "g").Receive(t.Context(), 10, 0)
				n.Check(err)
				f.ProduceJobs(0, "a")
				f.ProduceJobs(1, "x")
				defer f.Fill(1, strings.TrimPrefix(f.Only(1, "streams/1/topics/0/partitions/1-*"), fleet.DataDir))()
				if took := time.Since(receive(n, k)); took > time.Second {
					t.Errorf("the message arrived after %v", took)
				}
			})
		})
	}
}

func TestStalledPartitionDelaysOnlyOneReceive(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		startShareNode(f, wire.QueueOrderByKey+"=true")
		w := rawWorker{fleet.Login(t, f.Running[1]), wire.QueueRef{Stream: wire.Name(metadata.KafkaStream), Topic: wire.Name("t"), Name: "g"}}
		w.manage(&wire.PutQueue{QueueRef: w.QueueRef, Create: true}, 0)
		w.expect(1, 1, 0)
		f.ProduceJobs(1, "x")
		f.ProduceJobs(0, "a", "b", "c", "d", "e", "f")
		free := f.Fill(1, strings.TrimPrefix(f.Only(1, "streams/1/topics/0/partitions/1-*"), fleet.DataDir))
		defer free()
		for received, slow := 0, 0; received < 6; {
			began := time.Now()
			w.ask(1, time.Second)
			received += len(w.reply().texts)
			if time.Since(began) > 500*time.Millisecond {
				if slow++; slow > 1 {
					t.Fatalf("a second receive took %v", time.Since(began))
				}
			}
		}
		if cause := w.progress()[1].Problem; !strings.Contains(cause, "cannot commit") {
			t.Errorf("the status of the stalled partition has the cause %q", cause)
		}
		free()
		w.expect(1, 1, 10*time.Second, "x#1")
	})
}

func TestShareConsumerCannotFetchAheadOfAnIsolatedRecord(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := startShareNode(f, wire.QueueMaxDeliveries+"=2")
		f.ProduceJobs(0, "a", "b")
		crashed, c := k.ShareConsumer("crashed"), k.ShareConsumer("c")
		crashed.Fetch("a:1 b:1")
		n.Check(crashed.Close())
		c.Fetch("a:2", fleet.ShareWaiting)
		c.Fetch("")
		c.Fetch("b:2", shareAcks(0, shareAccept))
	})
}
