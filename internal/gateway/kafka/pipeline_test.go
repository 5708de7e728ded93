package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/whippettest"
)

// A Produce request that completes at once is answered by the reader, but only if no earlier request is unanswered.
func TestCompletedProduceDoesNotOvertakeAWaitingFetch(t *testing.T) {
	n := start(t)
	c := n.dial()
	c.mustCreate("first", 1)
	c.mustCreate("second", 1)
	n.eventually("the partition to open", func() bool { return c.produce("first", batch(nil, "a")).ErrorCode == 0 })
	n.eventually("the other partition to open", func() bool { return c.produce("second", batch(nil, "a")).ErrorCode == 0 })
	fetch := fetchRequest("first", 1<<20, 1)
	fetch.MinBytes, fetch.MaxWaitMillis = 1, 30_000
	requests := []kmsg.Request{fetch, produceRequest("second", batch(nil, "b")), produceRequest("first", batch(nil, "c"))}
	for _, req := range requests {
		c.send(req)
	}
	for _, req := range requests {
		c.receive(req) // checks the order
	}
}

// BenchmarkRequests measures client and server together.
func BenchmarkRequests(b *testing.B) {
	server := whippettest.Start(b)
	c := dial(b, server.KafkaAddr())
	c.mustCreate("idle", 100)
	c.mustCreate("busy", 3)
	large := batch(nil, strings.Repeat("x", 900<<10))
	for _, test := range []struct {
		name string
		req  kmsg.Request
	}{
		{"fetch of 100 idle partitions", fetchRequest("idle", 1<<20, make([]int64, 100)...)},
		{"produce of one record", produceRequest("busy", batch(nil, "a"))},
		{"produce of three large batches", produceRequest("busy", large, large, large)},
	} {
		b.Run(test.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c.send(test.req)
				c.receive(test.req)
			}
		})
	}
}
