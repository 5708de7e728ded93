package upkeep

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestKeysExpireWhileAnotherIsUpdated(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "cleanup.policy", "compact,delete", "message_expiry", "20s", "max.compaction.lag.ms", "1000")
		for range 8 {
			batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("v"), Headers: wire.KeyHeaders([]byte("hot"), false)}})
			c.Must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
			time.Sleep(5 * time.Second) // virtual
		}
		c.after(0, 1)
	})
}
