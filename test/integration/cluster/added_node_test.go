package cluster

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A client of protocol 0.12 does not notice added nodes. "Not found" would make Iggy's Rust SDK read the roster, but the application can
// get that error, so the requests are forwarded instead.
func TestRequestsForAddedNodeAreForwarded(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		old := f.LoginFrames012As(1, "rust-sdk")
		f.Start(4, fleet.Joining(1))
		f.Await("the new node", func() bool { return len(f.Running[1].Catalog().NodeTable().Active()) == 4 })
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateTopic(ctx, "s", "wide", client.TopicConfig{Partitions: 8, ReplicationFactor: 1})
			return err
		})
		var added uint32
		f.Await("a primary on the new node", func() bool {
			for _, p := range f.Running[1].Catalog().KafkaTopic("s.wide").Partitions {
				if added, old.Incarnation = p.ID, p.Created; f.Running[1].Primary(p) == 4 {
					return true
				}
			}
			return false
		})
		send := old.SendRequest(added)
		send.Topic = wire.Name("wide")
		old.WriteBody(wire.OpNonReplicated, 105, binary.LittleEndian.AppendUint32(send.Topic.Append(send.Stream.Append(nil)), added))
		if lookup, sent := old.Await(), old.Do(send); !lookup.Ok() || !sent.Ok() {
			t.Errorf("lookup: %v; send: %v", lookup, sent)
		}
	})
}
