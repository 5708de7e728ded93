package storage

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

func TestQueueReadsOffloadedMessages(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		c := startColdTopic(f, true)
		s, _ := c.S[c.Entry].Catalog().Topic(c.Stream, c.Topic)
		ctx, stream, topic := t.Context(), s.Name, "t"
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		expect := func(q *client.Queue, wait time.Duration, payload string) client.Delivery {
			t.Helper()
			got, err := q.Receive(ctx, 1, wait)
			if err != nil || len(got) != 1 || string(got[0].Payload) != payload {
				t.Fatalf("got %v, %v; want %q", got, err, payload)
			}
			return got[0]
		}
		plain := c.admin.Queue(stream, topic, "plain")
		c.Say(0, "old")
		check(plain.Acknowledge(ctx, expect(plain, time.Second, "old").Release(time.Millisecond, nil)))
		c.seal()
		c.offload(1) // the queue holds the message, but not its local copy

		c.objects.SetFaults(simstore.Faults{Down: true})
		c.Say(0, "new")
		check(plain.Acknowledge(ctx, expect(plain, time.Second, "new").Accept()))
		check(c.admin.CreateQueue(ctx, stream, topic, "ordered", client.QueueConfig{OrderByKey: true}))
		ordered := c.admin.Queue(stream, topic, "ordered")
		f.Await("the outage in the status", func() bool {
			if got, _ := ordered.Receive(ctx, 1, 0); len(got) > 0 {
				t.Fatal("a message has overtaken one whose key is unknown")
			}
			s, err := c.admin.QueueStatus(ctx, stream, topic, "ordered")
			return err == nil && s.Partitions[0].Problem != ""
		})

		c.objects.SetFaults(simstore.Faults{Latency: coldLatency})
		expect(ordered, time.Minute, "old")
		expect(ordered, time.Second, "new")
		if d := expect(plain, time.Minute, "old"); d.Deliveries != 2 {
			t.Errorf("failed reads were counted: delivery %d", d.Deliveries)
		}
	})
}

func TestDelayedMessageIsOffloaded(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		c := startColdTopic(f, true)
		s, _ := c.S[c.Entry].Catalog().Topic(c.Stream, c.Topic)
		ctx, due := t.Context(), time.Now().Add(3*time.Minute)
		_, topicErr := c.admin.CreateTopic(ctx, s.Name, "dead", client.TopicConfig{})
		queueErr := c.admin.CreateQueue(ctx, s.Name, "t", "q", client.QueueConfig{AllowDelays: true, DeadLetterTopic: s.Name + "/dead"})
		_, sendErr := c.admin.Send(ctx, s.Name, "t", wire.PartitionID(0), client.Message{Payload: []byte("job"), DeliverAt: due})
		if err := errors.Join(topicErr, queueErr, sendErr); err != nil {
			t.Fatal(err)
		}
		c.seal()
		c.offload(1)
		f.Await("a status that has read the header", func() bool {
			status, err := c.admin.QueueStatus(ctx, s.Name, "t", "q")
			return err == nil && status.Partitions[0].QueueCounts == wire.QueueCounts{Backlog: 1, Delayed: 1}
		})
		q := c.admin.Queue(s.Name, "t", "q")
		f.Await("the job", func() bool {
			got, _ := q.Receive(ctx, 1, 10*time.Second) // an error is retried
			return len(got) == 1
		})
		if late := time.Since(due); late < 0 || late > 5*time.Second {
			t.Errorf("delivered %v after its time", late)
		}
	})
}

// coldQueue is the queue of a coldTopic whose nodes cache about 1 MiB of its objects.
type coldQueue struct {
	*coldTopic

	queue *client.Queue
}

// startColdQueue offloads released messages, and then fresh ones. Each has an object of its own, and all can be delivered.
func startColdQueue(f *fleet.Fleet, size, released, fresh int) coldQueue {
	const delay = 30 * time.Second
	c := coldQueue{coldTopic: startColdTopic(f, true, func(o *fleet.Setup) { o.Memory = 32 << 20 })}
	s, _ := c.S[c.Entry].Catalog().Topic(c.Stream, c.Topic)
	c.queue = c.admin.Queue(s.Name, "t", "q")
	for i := range released + fresh {
		if c.Say(0, strings.Repeat("x", size)); i < released {
			c.Say(0, "accepted")
			c.acknowledge(c.receive().Release(delay, nil), c.receive().Accept())
		}
		c.seal()
	}
	c.offload(int64(2*released + fresh))
	time.Sleep(delay)
	return c
}

func (c coldQueue) receive() client.Delivery {
	c.T.Helper()
	got, err := c.queue.Receive(c.T.Context(), 1, time.Minute)
	if err != nil || len(got) != 1 {
		c.T.Fatalf("received %d messages: %v", len(got), err)
	}
	return got[0]
}

func (c coldQueue) acknowledge(acks ...wire.Acknowledgement) {
	c.T.Helper()
	if err := c.queue.Acknowledge(c.T.Context(), acks...); err != nil {
		c.T.Fatal(err)
	}
}

// startLoads asks for messages without waiting, which loads first their footers and then their blocks.
func (c coldQueue) startLoads() {
	c.T.Helper()
	for range 2 {
		if got, err := c.queue.Receive(c.T.Context(), 1, 0); err != nil || len(got) > 0 {
			c.T.Fatalf("received %d messages before their load: %v", len(got), err)
		}
		time.Sleep(2 * coldLatency)
	}
}

func TestScatteredRedeliveriesLeaveTheCacheToOtherReaders(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const released = 8
		c := startColdQueue(f, 200<<10, released, 0)
		c.startLoads()
		began := time.Now()
		if got := c.fetch(-1, 2*released-1); len(got[0].RecordBatches) == 0 || time.Since(began) > time.Second {
			t.Errorf("a consumer got %d bytes after %v", len(got[0].RecordBatches), time.Since(began))
		}
		for range released {
			c.acknowledge(c.receive().Accept())
		}
	})
}

// The cache holds only one of the two messages.
func TestLoadedRedeliveryDoesNotWaitForTheNextLoad(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		c := startColdQueue(f, 700<<10, 1, 1)
		c.startLoads()
		began := time.Now()
		if first, second := c.receive(), c.receive(); first.Offset != 0 || time.Since(began) > time.Second {
			t.Errorf("got the offsets %d and %d after %v", first.Offset, second.Offset, time.Since(began))
		}
	})
}

func TestQueueThatCannotFindItsStartReportsTheCause(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		m, ctx := offloadedMirror(a), t.Context()
		a.objects.SetFaults(simstore.Faults{Down: true})
		lastHour := client.QueueConfig{Configs: map[string]string{wire.QueueStart: "by_duration:PT1H"}}
		m.Must(m.Admin.CreateQueue(ctx, metadata.KafkaStream, "t", "q", lastHour))
		const cause = "the object store is unavailable"
		s, err := m.Admin.QueueStatus(ctx, metadata.KafkaStream, "t", "q")
		if m.Must(err); !s.Partitions[0].Unavailable || !strings.Contains(s.Partitions[0].Problem, cause) {
			t.Errorf("during the outage: %+v", s.Partitions[0])
		}
		m.WantError(fleet.ErrorOf(backup.Create(ctx, m.Admin, fleet.LedgerVault(), backup.Options{})), cause)

		a.objects.SetFaults(simstore.Faults{})
		if got, err := m.Admin.Queue(metadata.KafkaStream, "t", "q").Receive(ctx, 1, time.Minute); len(got) != 1 || got[0].Offset != 0 {
			t.Errorf("after the outage: %v, %v", got, err)
		}
	})
}
