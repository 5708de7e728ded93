package protocol

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The client's node holds no replica. Its batches stay compressed whether it routes them itself or has them forwarded.
func TestClientCompressionThroughNodeWithoutReplica(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		stream, topic := f.S[f.Entry].Machine.Catalog().Topic(f.Stream, f.Topic)
		payload := func(offset uint64) string { return fmt.Sprint(offset, strings.Repeat(" leave it at the door", 100)) }
		const batch = 10
		var clients []*client.Client
		for i, codec := range []client.Compression{client.Zstd, client.LZ4} {
			c := f.Connect(f.Entry, client.WithCompression(codec), client.WithRouting(i == 0))
			clients = append(clients, c)
			var messages []client.Message
			for k := range batch {
				messages = append(messages, client.Message{Payload: []byte(payload(uint64(i*batch + k)))})
			}
			for partition := range uint32(2) {
				if _, err := c.Send(ctx, stream.Name, topic.Name, wire.PartitionID(partition), messages...); err != nil {
					t.Fatal(err)
				}
			}
		}
		fleet.Eventually(t, func() bool { return f.Details().MessagesCount == 4*batch })
		if stored, plain := f.Details().SizeBytes, uint64(4*batch*len(payload(0))); stored > plain/4 {
			t.Errorf("%d bytes stored for %d of payload", stored, plain)
		}
		for i, c := range clients {
			var next [2]uint64
			// Polls of 15 take one batch whole and split the other.
			k := c.Consumer(stream.Name, topic.Name, fmt.Sprint("g", i), client.InGroup(), client.WithPollMessages(15))
			for m, err := range k.Messages(ctx) {
				if err != nil || m.Offset != next[m.Partition] || string(m.Payload) != payload(m.Offset) {
					t.Fatalf("client %d: offset %d of partition %d is %.20q: %v", i, m.Offset, m.Partition, m.Payload, err)
				}
				if next[m.Partition]++; next[0]+next[1] == 4*batch {
					break
				}
			}
			if next[0]+next[1] != 4*batch {
				t.Errorf("client %d read up to %v", i, next)
			}
		}
	})
}
