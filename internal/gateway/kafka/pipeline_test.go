package kafka_test

import (
	"fmt"
	"slices"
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

// On a real socket, bursts end by size, by count and by the timer, and their responses exceed what is written together.
func TestBurstsOfProducesKeepTheirOrder(t *testing.T) {
	const requests, partitions = 200, 20
	n := start(t)
	c := n.dial()
	c.mustCreate("t", partitions)
	c.awaitLeaders("t")
	value := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", i%40*i%40*10)) }
	var frames []byte
	for i := range requests {
		req := produceRequest("t", slices.Repeat([][]byte{batch(nil, value(i))}, partitions)...)
		c.sent++
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, req, c.sent)...)
	}
	written := make(chan error, 1)
	go func() {
		_, err := c.Write(frames)
		written <- err
	}()
	for i := range requests {
		for _, p := range c.receive(produceRequest("t")).(*kmsg.ProduceResponse).Topics[0].Partitions {
			if p.ErrorCode != 0 || p.BaseOffset != int64(i) {
				t.Fatalf("request %d, partition %d: error %d, offset %d", i, p.Partition, p.ErrorCode, p.BaseOffset)
			}
		}
	}
	must(0, <-written)
	for _, r := range n.consume("t", requests*partitions) {
		if string(r.Value) != value(int(r.Offset)) {
			t.Fatalf("partition %d has %.10q at offset %d", r.Partition, r.Value, r.Offset)
		}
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
