package backup

import (
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// With one segment, the first message beyond the limit would empty the partition.
func TestRestoredSegmentsFitTheSizeLimit(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		start := func() *client.Client {
			cluster := whippettest.StartCluster(t, 1)
			c, err := client.Connect(t.Context(), cluster.ConnectionString(), client.WithDialer(cluster))
			must(t, err)
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		from, to, v, ctx := start(), start(), inDirectory(t), t.Context()
		_, err := from.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 1})
		must(t, err)
		must(t, from.UpdateTopic(ctx, "shop", "orders", "orders", wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(2 << 20)}}))
		send(t, from, "orders", 0, 350)
		must(t, Restore(ctx, to, v, create(t, from, v)))
		got, err := to.Topic(ctx, "shop", "orders")
		must(t, err)
		if _, left := got.Derived.Get("seal_size"); left || got.MessagesCount != 3500 || got.Partitions[0].SegmentsCount < 3 {
			t.Errorf("restored as %+v", got)
		}
	})
}
