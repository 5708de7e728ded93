package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

const (
	benchReminders = 5_000_000
	// benchDue of them are due during the failover. They are spread over the whole log, so that the new primary has to read all of it.
	benchDue      = 1000
	benchStream   = "bench"
	benchJobBytes = 50
)

// The kinds of jobs, in the first byte of the payload. The time at which the job is due follows.
const (
	backlogJob byte = iota
	timedJob
	failoverJob
)

// scheduleBench is a queue with delays on one partition, and a worker.
type scheduleBench struct {
	b      *testing.B
	client *client.Client
	topic  string
	// late has for each kind of job how long after its time it arrived.
	late [failoverJob + 1]chan time.Duration
}

func require[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startScheduleBench(b *testing.B, cluster *harness.Cluster, topic string) *scheduleBench {
	ctx := b.Context()
	c := require(client.Connect(ctx, "iggy://iggy:iggy@"+cluster.Node(2).Addr()))
	s := &scheduleBench{b: b, client: c, topic: topic}
	for _, name := range []string{topic, "dead"} {
		require(c.EnsureTopic(ctx, benchStream, name, client.TopicConfig{Partitions: 1}))
	}
	cluster.MustPlace(b, wire.Name(benchStream), wire.Name(topic), 0)
	require(0, c.CreateQueue(ctx, benchStream, topic, topic, client.QueueConfig{AllowDelays: true, DeadLetterTopic: benchStream + "/dead"}))
	s.late[timedJob] = make(chan time.Duration, 10_000)
	s.late[failoverJob] = make(chan time.Duration, 2*benchDue)
	stopped := make(chan error)
	go func() {
		stopped <- c.Queue(benchStream, topic, topic, client.WithConcurrency(8), client.WithPrefetch(2000)).Work(ctx, s.handle)
	}()
	b.Cleanup(func() {
		<-stopped
		_ = c.Close()
	})
	return s
}

func (s *scheduleBench) handle(_ context.Context, d client.Delivery) error {
	kind := d.Payload[0]
	if kind != backlogJob {
		s.late[kind] <- time.Since(time.Unix(0, int64(binary.LittleEndian.Uint64(d.Payload[1:]))))
	}
	return nil
}

func benchJob(kind byte, due time.Time) client.Message {
	payload := make([]byte, benchJobBytes)
	payload[0] = kind
	binary.LittleEndian.PutUint64(payload[1:], uint64(due.UnixNano()))
	return client.Message{Payload: payload}
}

func benchReminder(kind byte, due time.Time) client.Message {
	m := benchJob(kind, due)
	m.DeliverAt = due
	return m
}

func (s *scheduleBench) send(messages ...client.Message) {
	require(s.client.Send(s.b.Context(), benchStream, s.topic, wire.PartitionID(0), messages...))
}

// load alternates benchReminders messages with ordinary jobs, and waits until only the given backlog is left.
func (s *scheduleBench) load(backlog uint64, message func(i int) client.Message) {
	var batch []client.Message
	for i := range benchReminders {
		batch = append(batch, message(i), benchJob(backlogJob, time.Time{}))
		if len(batch) == 2000 {
			s.send(batch...)
			batch = nil
		}
	}
	harness.Eventually(s.b, 10*time.Minute, "the ordinary jobs", func(ctx context.Context) error {
		status, err := s.client.QueueStatus(ctx, benchStream, s.topic, s.topic)
		if err == nil && status.Partitions[0].Backlog != backlog {
			return fmt.Errorf("%+v", status.Partitions[0])
		}
		return err
	})
}

// await returns the sorted waits of the next jobs of a kind.
func (s *scheduleBench) await(kind byte, n int) (late []time.Duration) {
	for range n {
		late = append(late, harness.Await(s.b, time.Minute, "a job", s.late[kind]))
	}
	slices.Sort(late)
	if late[0] < 0 {
		s.b.Errorf("a job was %v early", -late[0])
	}
	return late
}

func (s *scheduleBench) ordinaryWait() time.Duration {
	s.send(benchJob(timedJob, time.Now()))
	return s.await(timedJob, 1)[0]
}

// anonymousMiB returns a node's memory without the page cache.
func anonymousMiB(n *harness.Node) (kib float64) {
	_, rest, _ := strings.Cut(string(require(os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID())))), "RssAnon:")
	require(fmt.Sscan(rest, &kib))
	return kib / 1024
}

// BenchmarkSchedule prints the figures of scheduled records in docs/internals/benchmarks.md.
func BenchmarkSchedule(b *testing.B) {
	cluster := harness.New(b, harness.Options{Nodes: 3})
	without := startScheduleBench(b, cluster, "without")
	with := startScheduleBench(b, cluster, "with")
	began := time.Now()
	without.load(0, func(int) client.Message { return benchJob(backlogJob, time.Time{}) })
	before := anonymousMiB(cluster.Node(0))

	failover := time.Now().Add(3*time.Since(began) + 2*time.Minute)
	with.load(benchReminders, func(i int) client.Message {
		if i%(benchReminders/benchDue) == 0 {
			return benchReminder(failoverJob, failover)
		}
		return benchReminder(failoverJob, failover.Add(time.Hour+rand.N(300*24*time.Hour)))
	})
	b.ReportMetric(anonymousMiB(cluster.Node(0))-before, "MiB-more")

	waits := map[*scheduleBench][]time.Duration{}
	for range 5000 {
		for _, s := range []*scheduleBench{with, without} {
			waits[s] = append(waits[s], s.ordinaryWait())
		}
	}
	p99 := func(waits []time.Duration) float64 {
		slices.Sort(waits)
		return harness.Percentile(waits, 0.99).Seconds()
	}
	b.ReportMetric(p99(waits[with])/p99(waits[without]), "p99-with/without")

	for range 1000 {
		with.send(benchReminder(timedJob, time.Now().Add(time.Second+rand.N(5*time.Second))))
	}
	b.ReportMetric(p99(with.await(timedJob, 1000)), "s-late-p99")

	if time.Now().After(failover) {
		b.Fatal("the machine is too slow for the time of the failover")
	}
	time.Sleep(time.Until(failover) - 100*time.Millisecond)
	require(0, cluster.Node(0).Kill())
	b.ReportMetric(with.ordinaryWait().Seconds(), "s-failover-ordinary")
	b.ReportMetric(with.await(failoverJob, benchDue)[benchDue-1].Seconds(), "s-failover-due")
}
