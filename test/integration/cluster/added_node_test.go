package server

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// A client of protocol 0.12 does not notice added nodes. "Not found" would make Iggy's Rust SDK read the roster, but the application can
// get that error, so the requests are forwarded instead.
func TestRequestsForAddedNodeAreForwarded(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		old := f.loginFrames012As(1, "rust-sdk")
		f.start(4, joining(1))
		f.await("the new node", func() bool { return len(f.running[1].Catalog().NodeTable().Active()) == 4 })
		f.with(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateTopic(ctx, "s", "wide", client.TopicConfig{Partitions: 8, ReplicationFactor: 1})
			return err
		})
		var added uint32
		f.await("a primary on the new node", func() bool {
			for _, p := range f.running[1].Catalog().KafkaTopic("s.wide").Partitions {
				if added, old.incarnation = p.ID, p.Created; f.running[1].Primary(p) == 4 {
					return true
				}
			}
			return false
		})
		send := old.sendRequest(added)
		send.Topic = wire.Name("wide")
		old.writeBody(wire.OpNonReplicated, 105, binary.LittleEndian.AppendUint32(send.Topic.Append(send.Stream.Append(nil)), added))
		if lookup, sent := old.await(), old.do(send); !lookup.ok() || !sent.ok() {
			t.Errorf("lookup: %v; send: %v", lookup, sent)
		}
	})
}
