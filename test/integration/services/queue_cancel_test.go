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

func startScheduleRig(f *fleet.Fleet, factor uint32, config client.QueueConfig) scheduleRig {
	for i := 1; i <= 3; i++ {
		f.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.HTTP.Enabled = i == 1 })
	}
	f.Settle()
	ctx := f.T.Context()
	c := f.Connect(1)
	r := scheduleRig{f, c, c.Queue(metadata.KafkaStream, "t", "q")}
	r.must(fleet.ErrorOf(c.EnsureTopic(ctx, metadata.KafkaStream, "t", client.TopicConfig{Partitions: 3, ReplicationFactor: factor})))
	r.must(fleet.ErrorOf(c.EnsureTopic(ctx, metadata.KafkaStream, "dead", client.TopicConfig{})))
	r.must(c.CreateQueue(ctx, metadata.KafkaStream, "t", "q", config))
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

// drain accepts all jobs that are due, and returns their positions in the order of delivery.
func (r scheduleRig) drain() (positions []string) {
	r.T.Helper()
	for {
		jobs, err := r.q.Receive(r.T.Context(), 100, 5*time.Second)
		r.must(err)
		if len(jobs) == 0 {
			return positions
		}
		for _, job := range jobs {
			positions = append(positions, fmt.Sprint(job.Partition, "/", job.Offset))
			r.must(r.q.Acknowledge(r.T.Context(), job.Accept()))
		}
	}
}

// failOverAll stops each node in turn, so that every partition gets a new primary.
func (r scheduleRig) failOverAll() {
	for i := 1; i <= 3; i++ {
		r.Kill(i)
		time.Sleep(10 * time.Second) // longer than an election
		r.Start(i, fleet.Founder(i, 3))
		r.Settle()
	}
}

// The partitions have very different shares of each page, and many records have the same time.
func TestScheduledRecordsAreListedInOrder(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startScheduleRig(f, 3, delayingQueue)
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
		r := startScheduleRig(f, 3, delayingQueue)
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

func TestCancelByKeySurvivesFailovers(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startScheduleRig(f, 3, delayingQueue)
		due := time.Now().Add(5 * time.Minute)
		for partition := range uint32(3) {
			r.send(partition, "ann", due, time.Time{}, due)
			r.send(partition, "anna", due)
		}
		canceled, err := r.q.CancelKey(t.Context(), []byte("ann"))
		if canceled != 6 || err != nil {
			t.Fatalf("canceled %d, %v", canceled, err)
		}
		r.send(0, "ann", due)
		r.failOverAll()
		listed, err := r.list()
		if len(listed) != 4 || err != nil {
			t.Errorf("listed %v, %v", listed, err)
		}
		time.Sleep(time.Until(due))
		got := r.drain()
		slices.Sort(got)
		if !slices.Equal(got, []string{"0/1", "0/3", "0/4", "1/1", "1/3", "2/1", "2/3"}) {
			t.Errorf("received %q", got)
		}
	})
}

func TestCancelFreesTheKeyOfAnOrderedQueue(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		ordered := delayingQueue
		ordered.OrderByKey = true
		r := startScheduleRig(f, 3, ordered)
		ctx := t.Context()
		due := time.Now().Add(5 * time.Minute)
		r.send(1, "ann", due, time.Time{}, time.Time{})
		r.send(1, "bob", due, time.Time{})
		r.send(1, "eve", time.Time{})
		expect := func(blocked uint64, want ...string) {
			t.Helper()
			got := r.drain()
			status, err := r.c.QueueStatus(ctx, metadata.KafkaStream, "t", "q")
			r.must(err)
			p := status.Partitions[1]
			if !slices.Equal(got, want) || p.Activity.Blocked != blocked || (p.Problem != "") != (blocked > 0) {
				t.Errorf("received %q, want %q and %d blocked; the status is %+v", got, want, blocked, p)
			}
		}
		expect(3, "1/5")
		r.must(fleet.ErrorOf(r.q.Cancel(ctx, 1, 0)))
		expect(1, "1/1", "1/2")
		r.must(fleet.ErrorOf(r.q.CancelKey(ctx, []byte("bob"))))
		r.failOverAll()
		expect(0, "1/4")
		time.Sleep(time.Until(due))
		expect(0)
	})
}

func TestScheduleNamesThePartitionsThatDoNotAnswer(t *testing.T) {
	t.Parallel()
	t.Run("tcp", func(t *testing.T) { checkSilentPartition(t, func(r scheduleRig) *client.Queue { return r.q }) })
	t.Run("http", func(t *testing.T) { checkSilentPartition(t, scheduleRig.queueOverHTTP) })
}

func checkSilentPartition(t *testing.T, open func(scheduleRig) *client.Queue) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startScheduleRig(f, 1, delayingQueue)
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
		f.Await("the return of node 3", func() bool { return fleet.ErrorOf(r.list()) == nil })
		canceled, err := r.q.CancelKey(ctx, []byte("k"))
		if canceled != 1 || err != nil {
			t.Errorf("after the restart: canceled %d, %v", canceled, err)
		}
	})
}
