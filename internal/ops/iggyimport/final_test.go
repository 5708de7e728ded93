package iggyimport

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestRetentionNeedsConsent(t *testing.T) {
	t.Parallel()
	for limit, value := range map[string]uint64{wire.OptMaxTopicSize: 4 << 20, wire.OptMessageExpiry: 1e6} {
		virtualtime.Run(t, limit, func(t *testing.T) {
			m, ctx, unlisted := newMove(t), t.Context(), wire.SingleConsumer(wire.ID(8))
			m.from.send(1, 1, 10) // a partition whose only message has expired looks like a purged one
			for range 50 {
				m.from.send(2, 1, 100_000)
			}
			check(m.from.StoreConsumerOffset(ctx, unlisted, "shop", "orders", 2, 0)) // so the source keeps them
			check(m.from.UpdateTopic(ctx, "shop", "orders", "orders", wire.Options{{Key: limit, Value: wire.Uint64Value(value)}}))
			kept := func() uint64 {
				time.Sleep(2 * time.Minute)
				return must(m.to.Topic(ctx, "shop", "orders")).Partitions[2].MessagesCount
			}
			m.Final = true
			if m.fails(`topic "shop/orders": retention deletes`); kept() != 50 {
				t.Error("the failed pass has enabled retention")
			}
			m.AllowDeletion = true
			m.final("retention deletes")
			if n := kept(); n == 50 || limit == wire.OptMaxTopicSize && n < 20 {
				t.Errorf("retention has kept %d of 50 messages", n)
			}
			m.AllowDeletion, m.Supplement.Consumers = false, append(m.Supplement.Consumers, unlisted)
			m.fails("has not read offsets 1 to")
		})
	}
}
