package server

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestQueueResetPastTheEndIsRefused(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		w := newRawWorker(login(t, f.startStandalone()), 2)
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startShareNode(f, wire.QueueOrderByKey+"=true")
		f.produceJobs(0, "a1", "a2")
		a, b, began := k.shareConsumer("a"), k.shareConsumer("b"), time.Now()
		a.fetch("a1:1")
		n.check(a.Close())
		b.fetch("a1:2", shareWaiting)
		wantTook(t, "the redelivery", began, 30*time.Second)
		b.fetch("", shareEpoch(-1))
		k.shareConsumer("c").fetch("a1:3")
	})
}

// An ordered queue commits its locks, which a partition on a full disk cannot do.
func TestStalledPartitionDoesNotWithholdLockedMessages(t *testing.T) {
	for name, receive := range map[string]func(*tenants, *rawKafka) time.Time{
		"Kafka": func(_ *tenants, k *rawKafka) time.Time {
			c, began := k.shareConsumer("a"), time.Now()
			c.fetch("a:1", func(r *kmsg.ShareFetchRequest) {
				r.Topics[0].Partitions = []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}, {Partition: 1}}
			})
			return began
		},
		"Go": func(n *tenants, _ *rawKafka) time.Time {
			began := time.Now()
			got, err := n.root.Queue(metadata.KafkaStream, "t", "g").Receive(n.t.Context(), 10, 0)
			if n.check(err); len(got) != 1 || string(got[0].Payload) != "a" {
				n.t.Errorf("received %v", got)
			}
			return began
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				n, k := startShareNode(f, wire.QueueOrderByKey+"=true")
				_, err := n.root.Queue(metadata.KafkaStream, "t", "g").Receive(t.Context(), 10, 0)
				n.check(err)
				f.produceJobs(0, "a")
				f.produceJobs(1, "x")
				defer f.fill(1, strings.TrimPrefix(f.only(1, "streams/1/topics/0/partitions/1-*"), dataDir))()
				if took := time.Since(receive(n, k)); took > time.Second {
					t.Errorf("the message arrived after %v", took)
				}
			})
		})
	}
}

func TestStalledPartitionDelaysOnlyOneReceive(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startShareNode(f, wire.QueueOrderByKey+"=true")
		w := rawWorker{login(t, f.running[1]), wire.QueueRef{Stream: wire.Name(metadata.KafkaStream), Topic: wire.Name("t"), Name: "g"}}
		w.manage(&wire.PutQueue{QueueRef: w.QueueRef, Create: true}, 0)
		w.expect(1, 1, 0)
		f.produceJobs(1, "x")
		f.produceJobs(0, "a", "b", "c", "d", "e", "f")
		free := f.fill(1, strings.TrimPrefix(f.only(1, "streams/1/topics/0/partitions/1-*"), dataDir))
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startShareNode(f, wire.QueueMaxDeliveries+"=2")
		f.produceJobs(0, "a", "b")
		crashed, c := k.shareConsumer("crashed"), k.shareConsumer("c")
		crashed.fetch("a:1 b:1")
		n.check(crashed.Close())
		c.fetch("a:2", shareWaiting)
		c.fetch("")
		c.fetch("b:2", shareAcks(0, shareAccept))
	})
}
