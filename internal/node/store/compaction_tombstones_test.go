package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func (c compacted) sendTombstone(key string) {
	c.t.Helper()
	batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte{0}, Headers: wire.KeyHeaders([]byte(key), true)}})
	c.must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
}

func TestOccasionalTombstonesDoNotChainPasses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.sendTombstone("0")
		c.sendTombstone("1")
		c.configure("cleanup.policy", "compact", "delete.retention.ms", "5000", "segment.ms", "1000")
		c.after(4*time.Second, 10)
		for i := range 60 {
			c.sendTombstone(fmt.Sprint("unused", i))
			time.Sleep(time.Second / 2)
		}
		// One tombstone has expired. The other one is the last message of the image.
		if stats := c.after(time.Minute, 69); stats.Passes != 2 {
			t.Errorf("%+v, want one pass for the messages and one for their tombstones", stats)
		}
	})
}
