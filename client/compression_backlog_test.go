package client_test

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// The consumer's poll size is no multiple of the batch size.
func TestConsumerOfABacklogStaysAtBatchBoundaries(t *testing.T) {
	t.Parallel()
	const end = 20 * orderBatch
	s := whippettest.Start(t)
	producer := connect(t, s.Addr(), 1, client.WithCompression(client.LZ4))
	for n := 0; n < end; n += orderBatch {
		if _, err := producer.Send(t.Context(), streamName, topicName, wire.PartitionID(0), orders(n)...); err != nil {
			t.Fatal(err)
		}
	}
	for name, opts := range map[string][]client.ConsumerOption{"default": nil, "on-poll": {client.InGroup(), client.CommitOnPoll()}} {
		var traffic meter
		c := connect(t, s.Addr(), 1, client.WithDialer(&traffic))
		opts = append(opts, client.WithPollMessages(orderBatch+1))
		next, payloadBytes := uint64(0), int64(0)
		for m, err := range c.Consumer(streamName, topicName, name, opts...).Messages(timeout(t, time.Minute)) {
			if err != nil || m.Offset != next || !isOrder(m) {
				t.Fatalf("%s: offset %d is %.20q: %v", name, m.Offset, m.Payload, err)
			}
			payloadBytes += int64(len(m.Payload))
			if next++; next == end {
				break
			}
		}
		if received := traffic.received.Load(); next != end || received > payloadBytes/4 {
			t.Errorf("%s: read up to offset %d: %d bytes received for %d of payload", name, next, received, payloadBytes)
		}
	}
}
