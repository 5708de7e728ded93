package services

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/carrier/rest"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// scheduleRig has the queue q with delays on the topic t, which has three partitions.
type scheduleRig struct {
	*fleet.Fleet

	c *client.Client
	q *client.Queue
}

func startScheduleRig(f *fleet.Fleet, factor uint32) scheduleRig {
	for i := 1; i <= 3; i++ {
		f.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.HTTP.Enabled = i == 1 })
	}
	f.Settle()
	ctx := f.T.Context()
	c := f.Connect(1)
	r := scheduleRig{f, c, c.Queue(metadata.KafkaStream, "t", "q")}
	r.must(fleet.ErrorOf(c.EnsureTopic(ctx, metadata.KafkaStream, "t", client.TopicConfig{Partitions: 3, ReplicationFactor: factor})))
	r.must(fleet.ErrorOf(c.EnsureTopic(ctx, metadata.KafkaStream, "dead", client.TopicConfig{})))
	r.must(c.CreateQueue(ctx, metadata.KafkaStream, "t", "q", delayingQueue))
	return r
}

func (r scheduleRig) must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// queueOverHTTP returns the queue of a client that uses the HTTP API.
func (r scheduleRig) queueOverHTTP() *client.Queue {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return r.Dialer()(ctx, address)
	}}
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return rest.DialWith(ctx, fleet.HostOf(1)+":3000", transport)
	}
	return r.Connect(1, client.WithRouting(false), client.WithDialer(simnet.Dialer(dial))).Queue(metadata.KafkaStream, "t", "q")
}

func (r scheduleRig) send(partition uint32, key string, due ...time.Time) {
	r.T.Helper()
	var messages []client.Message
	for _, at := range due {
		m := client.Record{Key: []byte(key), Value: []byte("job")}.Message()
		m.DeliverAt = at
		messages = append(messages, m)
	}
	r.must(fleet.ErrorOf(r.c.Send(r.T.Context(), metadata.KafkaStream, "t", wire.PartitionID(partition), messages...)))
}

func (r scheduleRig) list() (positions []wire.SchedulePosition, _ error) {
	for m, err := range r.q.Scheduled(r.T.Context()) {
		if err != nil {
			return positions, err
		}
		positions = append(positions, m.SchedulePosition)
	}
	return positions, nil
}

// The partitions have very different shares of each page, and many records have the same time.
func TestScheduledRecordsAreListedInOrder(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startScheduleRig(f, 3)
		base := time.Now().Add(time.Hour).Truncate(time.Second)
		var want []wire.SchedulePosition
		for partition, count := range []int{300, 3000, 7} {
			var times []time.Time
			for offset := range count {
				due := base.Add(time.Duration(offset*7%(5+40*partition)) * time.Second)
				times = append(times, due)
				want = append(want, wire.SchedulePosition{DueMillis: uint64(due.UnixMilli()), Partition: uint32(partition), Offset: uint64(offset)})
			}
			r.send(uint32(partition), "k", times...)
		}
		slices.SortStableFunc(want, func(a, b wire.SchedulePosition) int { return int(a.DueMillis) - int(b.DueMillis) })
		got, err := r.list()
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("listed %d records, want %d in order: %v", len(got), len(want), err)
		}
	})
}

func TestProducerCancelsByItsConfirmations(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startScheduleRig(f, 3)
		ctx := t.Context()
		producer := r.c.Producer(metadata.KafkaStream, "t")
		sent := make([]client.Confirmation, 30)
		for i := range sent {
			job := client.Message{Key: []byte{byte(i)}, Payload: fmt.Append(nil, i), DeliverAt: time.Now().Add(time.Minute)}
			r.must(producer.Enqueue(ctx, job, func(at client.Confirmation, err error) {
				sent[i] = at
				if err != nil || !at.Known {
					t.Errorf("job %d: %+v, %v", i, at, err)
				}
			}))
		}
		r.must(producer.Close(ctx))
		for i, at := range sent {
			if i%10 == 0 {
				continue
			}
			canceled, err := r.q.Cancel(ctx, at.Partition, at.Offset)
			if !canceled || err != nil {
				t.Fatalf("job %d: %t, %v", i, canceled, err)
			}
		}
		f.Kill(2)
		time.Sleep(time.Minute) // all are due
		var got []string
		for {
			jobs, err := r.q.Receive(ctx, len(sent), 5*time.Second)
			r.must(err)
			if len(jobs) == 0 {
				break
			}
			for _, job := range jobs {
				got = append(got, string(job.Payload))
				_, err = r.q.Cancel(ctx, job.Partition, job.Offset)
				if !errors.Is(err, wire.ErrNotScheduled) {
					t.Errorf("canceling a delivered job: %v", err)
				}
				r.must(r.q.Acknowledge(ctx, job.Accept()))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, []string{"0", "10", "20"}) {
			t.Errorf("received %q", got)
		}
	})
}

func TestScheduleNamesThePartitionsThatDoNotAnswer(t *testing.T) {
	t.Parallel()
	t.Run("tcp", func(t *testing.T) { checkSilentPartition(t, func(r scheduleRig) *client.Queue { return r.q }) })
	t.Run("http", func(t *testing.T) { checkSilentPartition(t, scheduleRig.queueOverHTTP) })
}

func checkSilentPartition(t *testing.T, open func(scheduleRig) *client.Queue) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startScheduleRig(f, 1)
		r.q = open(r)
		ctx := t.Context()
		var down []uint32
		for _, p := range f.Running[1].Catalog().KafkaTopic("t").Partitions {
			r.send(p.ID, "k", time.Now().Add(time.Hour))
			if p.Holds(2) {
				down = append(down, p.ID)
			}
		}
		if len(down) != 1 {
			t.Fatalf("node 3 has the partitions %v", down)
		}
		f.Kill(3)
		expect := func(err, kind error, text string) {
			t.Helper()
			if !errors.Is(err, kind) || !strings.Contains(err.Error(), fmt.Sprint("partition ", down[0], text)) {
				t.Errorf("got %v, want %v and %q", err, kind, text)
			}
		}
		expect(fleet.ErrorOf(r.list()), wire.ErrTransientNotAccepted, " did not answer")
		expect(fleet.ErrorOf(r.q.Cancel(ctx, down[0], 0)), wire.ErrTransientNotAccepted, " did not answer: nothing was canceled")
		expect(fleet.ErrorOf(r.q.CancelKey(ctx, []byte("k"))), client.ErrOutcomeUnknown,
			" may still have scheduled records with the key (no answer); 2 are confirmed as canceled")
		expect(fleet.ErrorOf(r.q.CancelKey(ctx, []byte("k"))), wire.ErrTransientNotAccepted, " did not answer: nothing was canceled")

		f.Start(3, fleet.Founder(3, 3))
		f.Settle()
		canceled, err := r.q.CancelKey(ctx, []byte("k"))
		if canceled != 1 || err != nil {
			t.Errorf("after the restart: canceled %d, %v", canceled, err)
		}
	})
}

func TestScheduleCommandsNeedTheClusterVersion(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Option = func(int) fleet.Option {
			return func(o *fleet.Setup) { o.Version = metadata.ScheduledMessages.Version() - 1 }
		}
		r := startScheduleRig(f, 3)
		for _, err := range []error{
			fleet.ErrorOf(r.list()), fleet.ErrorOf(r.q.Cancel(t.Context(), 0, 0)), fleet.ErrorOf(r.q.CancelKey(t.Context(), []byte("k"))),
		} {
			if !errors.Is(err, wire.ErrFeatureUnavailable) || !strings.Contains(err.Error(), metadata.NeedsUpgrade) {
				t.Errorf("got %v", err)
			}
		}
	})
}
