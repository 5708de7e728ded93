package iggysdk

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

const (
	stream     = "shop"
	partitions = 6

	// configuredNode is the only node whose address the applications are given.
	configuredNode = 0

	// progressLimit is no speed target. It leaves room for several of the SDKs' request timeouts of 30 s.
	progressLimit = 2 * time.Minute
)

// workload is a topic with a producer and a consumer group. Record n has the payload n, and goes to partition n mod partitions.
type workload struct {
	topic        string
	producer     *application
	applications []*application
	fail         context.CancelCauseFunc // ends all waits of the test

	mu      sync.Mutex
	records []record
	retried []int // records whose send returned an error to the application
}

// record has the times of a record's events, which are zero until they happen.
type record struct{ sent, acknowledged, delivered time.Time }

func startWorkload(t *testing.T, c *harness.Cluster, command []string, topic string, members int, fail context.CancelCauseFunc) *workload {
	t.Helper()
	node := c.Node(configuredNode)
	check(t, c.Topic(t.Context(), stream, topic, partitions))
	check(t, node.Call(t.Context(), &wire.CreateConsumerGroup{Stream: wire.Name(stream), Topic: wire.Name(topic), Name: "billing"}, nil))
	w := &workload{topic: topic, fail: fail}
	for range members {
		w.applications = append(w.applications, startApplication(t, command, []string{"consume", node.Addr(), topic}, w.eventHandler(), fail))
	}
	w.producer = startApplication(t, command, []string{"produce", node.Addr(), topic}, w.eventHandler(), fail)
	w.applications = append(w.applications, w.producer)
	return w
}

// eventHandler returns a function that records the output of one application, and checks the order of its deliveries.
func (w *workload) eventHandler() func(line string) {
	var lastDelivered [partitions]int
	return func(line string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		event, payload, _ := strings.Cut(line, " ")
		n, err := strconv.Atoi(payload)
		switch {
		case err != nil || n < 0 || n >= len(w.records) || !slices.Contains([]string{"acknowledged", "retrying", "delivered"}, event):
			w.fail(fmt.Errorf("%s: unexpected output %q", w.topic, line))
		case event == "retrying":
			w.retried = append(w.retried, n)
		case event == "acknowledged":
			w.records[n].acknowledged = time.Now()
		case !w.records[n].delivered.IsZero():
			w.fail(fmt.Errorf("%s: record %d was delivered twice", w.topic, n))
		case n < lastDelivered[n%partitions]:
			w.fail(fmt.Errorf("%s: record %d was delivered after record %d", w.topic, n, lastDelivered[n%partitions]))
		default:
			w.records[n].delivered = time.Now()
			lastDelivered[n%partitions] = n
		}
	}
}

func (w *workload) retriedSends() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.retried)
}

// sent is the number of records that the producer has been given.
func (w *workload) sent() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.records)
}

// sendNext gives the producer another record, unless the previous one is still unacknowledged.
func (w *workload) sendNext() {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(w.records)
	if n > 0 && w.records[n-1].acknowledged.IsZero() {
		return
	}
	w.records = append(w.records, record{sent: time.Now()})
	if _, err := fmt.Fprintln(w.producer.input, n%partitions, n); err != nil {
		w.fail(fmt.Errorf("%s: the producer has ended: %w", w.topic, err))
	}
}

// produce sends about 50 records a second, until the workload has total records or the context ends.
func (w *workload) produce(ctx context.Context, total int) {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for w.sent() < total {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			w.sendNext()
		}
	}
}

// pending describes the first of total records that is not yet acknowledged and delivered.
func (w *workload) pending(total int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for n := range total {
		switch {
		case n >= len(w.records) || w.records[n].acknowledged.IsZero():
			return fmt.Errorf("record %d of partition %d is not acknowledged", n, n%partitions)
		case w.records[n].delivered.IsZero():
			return fmt.Errorf("record %d of partition %d is not delivered", n, n%partitions)
		}
	}
	return nil
}

// awaitDelivery fails the test unless the first total records are acknowledged and delivered.
func (w *workload) awaitDelivery(ctx context.Context, t *testing.T, total int) {
	t.Helper()
	err := harness.Until(ctx, progressLimit, "progress of the "+w.topic+" clients", func(context.Context) error { return w.pending(total) })
	check(t, context.Cause(ctx))
	check(t, err)
}

// sendRound sends one record to each partition, and waits for their delivery.
func (w *workload) sendRound(ctx context.Context, t *testing.T) {
	t.Helper()
	total := w.sent() + partitions
	sending, cancel := context.WithCancel(ctx)
	var producer sync.WaitGroup
	producer.Go(func() { w.produce(sending, total) })
	defer producer.Wait()
	defer cancel()
	w.awaitDelivery(ctx, t, total)
}

// longestPauses reports the slowest acknowledgement, and the slowest delivery after one, of the records from first on.
func (w *workload) longestPauses(first int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var send, read time.Duration
	for _, r := range w.records[first:] {
		if !r.acknowledged.IsZero() && !r.delivered.IsZero() {
			send = max(send, r.acknowledged.Sub(r.sent))
			read = max(read, r.delivered.Sub(r.acknowledged))
		}
	}
	return fmt.Sprintf("%s send %.1f s, read %.1f s", w.topic, send.Seconds(), read.Seconds())
}

// verifyLogs checks that every replica has each record once, in order.
func (w *workload) verifyLogs(t *testing.T, c *harness.Cluster) {
	t.Helper()
	var want [partitions][]string
	for n := range w.sent() {
		want[n%partitions] = append(want[n%partitions], strconv.Itoa(n))
	}
	for _, node := range c.Nodes() {
		for p := range uint32(partitions) {
			log, err := harness.ReadLog(t.Context(), node, wire.Name(stream), wire.Name(w.topic), p, uint64(len(want[p])))
			check(t, err)
			if !slices.EqualFunc(log, want[p], func(m harness.Logged, payload string) bool { return string(m.Payload) == payload }) {
				var got []string
				for _, m := range log {
					got = append(got, string(m.Payload))
				}
				t.Errorf("%s/%d on %s has %v, want %v", w.topic, p, node.Name, got, want[p])
			}
		}
	}
}
