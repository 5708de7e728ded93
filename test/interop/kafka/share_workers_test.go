package kafka

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

const (
	jobsStream = "kafka"
	jobsName   = "jobs" // of the topic and its queue
	jobKeys    = 40
	jobTime    = 5 * time.Millisecond
)

// jobEvent is a worker's report: "done" or "failed" when it begins a job, and "confirmed" when its accept has succeeded.
type jobEvent struct {
	worker, kind, job string
	at                int64 // ms
}

// jobRun is a queue with workers of three clients. They reject poison jobs, release flaky ones once, and accept the rest.
type jobRun struct {
	*cluster
	t      *testing.T
	native *client.Client
	sent   []string
	logs   []string // of the Java workers

	mu       sync.Mutex
	reported []jobEvent
}

func (r *jobRun) report(worker, kind, job string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reported = append(r.reported, jobEvent{worker, kind, job, time.Now().UnixMilli()})
}

var jobLine = regexp.MustCompile(`job (\w+) (\S+) (\d+)\n`)

func (r *jobRun) events() []jobEvent {
	r.mu.Lock()
	events := slices.Clone(r.reported)
	r.mu.Unlock()
	for _, name := range r.logs {
		for _, m := range jobLine.FindAllStringSubmatch(readLog(r.t, name), -1) {
			at, err := strconv.ParseInt(m[3], 10, 64)
			check(r.t, err)
			events = append(events, jobEvent{name, m[1], m[2], at})
		}
	}
	return events
}

func (r *jobRun) handle(worker, job string, deliveries int) kgo.AckStatus {
	kind, outcome := "done", kgo.AckAccept
	if strings.HasSuffix(job, "poison") {
		kind, outcome = "failed", kgo.AckReject
	} else if strings.HasSuffix(job, "flaky") && deliveries == 1 {
		kind, outcome = "failed", kgo.AckRelease
	}
	r.report(worker, kind, job)
	time.Sleep(jobTime)
	return outcome
}

func (r *jobRun) startJava(name, mode string) *localnode.Process {
	r.logs = append(r.logs, name)
	return launch(r.t, name, ownJava(r.t, "kafka", "ShareWorker", r.brokers, jobsName, mode)...)
}

// repeat runs a step of a worker until the test ends.
func (r *jobRun) repeat(step func(context.Context) error) {
	var worker sync.WaitGroup
	r.t.Cleanup(worker.Wait)
	worker.Go(func() {
		for ctx := r.t.Context(); ctx.Err() == nil; {
			if err := step(ctx); err != nil && ctx.Err() == nil {
				r.t.Errorf("a worker has failed: %v", err)
				return
			}
		}
	})
}

func (r *jobRun) startFranz() {
	c := r.open(r.t, kgo.ShareGroup(jobsName), kgo.ConsumeTopics(jobsName), kgo.ShareMaxRecords(10), kgo.ShareMaxRecordsStrict())
	r.repeat(func(ctx context.Context) error {
		fetches := c.PollFetches(ctx)
		fetches.EachRecord(func(job *kgo.Record) { job.Ack(r.handle("franz-go", string(job.Value), int(job.DeliveryCount()))) })
		return fetches.Err()
	})
}

func (r *jobRun) startNative() {
	q := r.native.Queue(jobsStream, jobsName, jobsName)
	r.repeat(func(ctx context.Context) error {
		return q.Work(ctx, func(_ context.Context, d client.Delivery) error {
			switch failure := errors.New("the job has failed"); r.handle("native", string(d.Payload), d.Deliveries) {
			case kgo.AckReject:
				return client.Reject(failure)
			case kgo.AckRelease:
				return failure
			default:
				return nil
			}
		})
	})
}

func (r *jobRun) send(count int) {
	var records []*kgo.Record
	for range count {
		n := len(r.sent)
		job := fmt.Sprint(n, map[int]string{5: "-flaky", 11: "-poison"}[n%23])
		r.sent, records = append(r.sent, job), append(records, &kgo.Record{Topic: jobsName, Key: fmt.Append(nil, n%jobKeys), Value: []byte(job)})
	}
	check(r.t, r.client.ProduceSync(deadline(r.t), records...).FirstErr())
}

// awaitWork sends jobs until each worker has done one more, and then a backlog for the next fault.
func (r *jobRun) awaitWork(workers ...string) {
	r.t.Helper()
	since := time.Now().UnixMilli()
	for _, worker := range workers {
		eventually(r.t, "a job of "+worker, func(context.Context) error {
			if slices.ContainsFunc(r.events(), func(e jobEvent) bool { return e.worker == worker && e.at > since }) {
				return nil
			}
			r.send(10)
			return errors.New("it is idle")
		})
	}
	r.send(300)
}

func (r *jobRun) awaitDrained() {
	eventually(r.t, "an empty queue", func(ctx context.Context) error {
		status, err := r.native.QueueStatus(ctx, jobsStream, jobsName, jobsName)
		if err != nil {
			return err
		}
		if total, complete := status.Total(); !complete || total.Backlog > 0 {
			return fmt.Errorf("%+v", status.Partitions)
		}
		return nil
	})
}

// verify compares the times of first attempts, because a worker may still begin a job whose lock it has lost.
func (r *jobRun) verify(ordered bool) {
	began, done, confirmed, attempts := map[string]int64{}, map[string]int64{}, map[string]int{}, map[string]int{}
	earliest := func(times map[string]int64, e jobEvent) {
		if at, ok := times[e.job]; !ok || e.at < at {
			times[e.job] = e.at
		}
	}
	for _, e := range r.events() {
		if e.kind == "confirmed" {
			confirmed[e.job]++
			continue
		}
		attempts[e.worker]++
		if earliest(began, e); e.kind == "done" || strings.HasSuffix(e.job, "poison") {
			earliest(done, e)
		}
	}
	for n, job := range r.sent {
		if done[job] == 0 {
			r.t.Errorf("job %s was never done", job)
		}
		if ordered && n >= jobKeys && began[job] < done[r.sent[n-jobKeys]]+jobTime.Milliseconds() {
			r.t.Errorf("job %s began before the end of %s, which has the same key", job, r.sent[n-jobKeys])
		}
	}
	if len(confirmed) == 0 {
		r.t.Error("commitSync has confirmed no job")
	}
	poison := slices.DeleteFunc(slices.Clone(r.sent), func(job string) bool { return !strings.HasSuffix(job, "poison") })
	check(r.t, sameSet(values(r.records(r.t, "dead")), poison))
	r.t.Logf("%d jobs, %d dead letters; attempts: %v", len(r.sent), len(poison), attempts)
}

// Java's share consumer, franz-go's and the Go client share a queue while a worker, a primary and the coordinator are killed.
func TestShareGroupFaults(t *testing.T) {
	for name, ordered := range map[string]bool{"unordered": false, "ordered": true} {
		t.Run(name, func(t *testing.T) {
			c := startWhippet(t, 3)
			c.createTopic(t, jobsName, 3)
			c.createTopic(t, "dead", 1)
			native, err := client.Connect(deadline(t), c.connection())
			check(t, err)
			t.Cleanup(func() { _ = native.Close() })
			check(t, native.CreateQueue(deadline(t), jobsStream, jobsName, jobsName, client.QueueConfig{
				LockDuration: 5 * time.Second, MaxDeliveries: 10, DeadLetterTopic: "dead", OrderByKey: ordered,
				Configs: map[string]string{wire.QueueBackoff: "0"},
			}))
			r := &jobRun{cluster: c, t: t, native: native}
			doomed, survivor := r.startJava("doomed", "batch_optimized"), r.startJava("java", "record_limit")
			r.startFranz()
			r.startNative()
			r.awaitWork("doomed", "java", "franz-go", "native")
			check(t, doomed.Kill())
			for _, locate := range []func(*testing.T, string) int32{c.leader, c.coordinator} {
				victim := locate(t, jobsName)
				c.nodes[victim].Kill()
				r.awaitWork("java", "franz-go", "native")
				c.restart(t, victim)
				r.awaitWork("java", "franz-go", "native")
			}
			r.awaitDrained()
			failIfEnded(t, survivor)
			r.verify(ordered)
		})
	}
}
