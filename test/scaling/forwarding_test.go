package scaling

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/cluster/harness"
	"github.com/whippetmq/whippet/wire"
)

// BenchmarkForwarding compares the CPU time that all nodes spend on a request through a node without a replica with that of the same
// request at the primary. It prints medians of the rounds.
func BenchmarkForwarding(b *testing.B) {
	c := &cluster{Cluster: harness.New(b, harness.Options{Nodes: 3}), b: b}
	c.must(c.Topic(b.Context(), streamName, topicName, 1, wire.Option{Key: "replication_factor", Value: wire.Uint32Value(1)}))
	placement, err := c.TopicPlacement(b.Context(), stream, topic)
	c.must(err)
	primary := c.Index(placement.Partitions[0].Replicas[0])
	direct, _ := c.Client(b, primary)
	forwarded, _ := c.Client(b, (primary+1)%3, client.WithRouting(false))

	for _, count := range []int{10, 500} {
		messages := slices.Repeat([]client.Message{{Payload: make([]byte, 1000)}}, count)
		compare := func(what string, request func(*client.Client) error) {
			var here, there []float64
			for range rounds {
				here = append(here, c.cpuPerRequest(func() error { return request(direct) }))
				there = append(there, c.cpuPerRequest(func() error { return request(forwarded) }))
			}
			fmt.Printf("%s of %3d × 1 KB: %6.0f µs at the primary, %6.0f µs forwarded, %.2f ×\n",
				what, count, 1e6*median(here), 1e6*median(there), median(there)/median(here))
		}
		compare("Send", func(cl *client.Client) error {
			_, err := cl.Send(b.Context(), streamName, topicName, wire.PartitionID(0), messages...)
			return err
		})
		compare("Poll", func(cl *client.Client) error {
			request := client.PollRequest{Stream: streamName, Topic: topicName, Strategy: wire.FromOffset(0), Count: uint32(count)}
			polled, err := cl.Poll(b.Context(), request)
			if err != nil {
				return err
			}
			defer polled.Release()
			if int(polled.Count) != count {
				return fmt.Errorf("polled %d messages, want %d", polled.Count, count)
			}
			return nil
		})
	}
	b.ReportMetric(0, "ns/op")
}

// cpuPerRequest repeats a request for a fifth of a turn, and returns the CPU seconds of all nodes for one.
func (c *cluster) cpuPerRequest(request func() error) (seconds float64) {
	before, requests := c.usage(), 0
	for began := time.Now(); time.Since(began) < *turn/5; requests++ {
		c.must(request())
	}
	for i, after := range c.usage() {
		seconds += after.CPUSeconds - before[i].CPUSeconds
	}
	return seconds / float64(requests)
}
