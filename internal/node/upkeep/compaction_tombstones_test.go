package upkeep

import (
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func (c compacted) sendTombstone(key string) {
	c.T.Helper()
	batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte{0}, Headers: wire.KeyHeaders([]byte(key), true)}})
	c.Must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
}

func TestOccasionalTombstonesDoNotChainPasses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.sendTombstone("0")
		c.sendTombstone("1")
		c.ConfigureTopic("cleanup.policy", "compact", "delete.retention.ms", "5000", "segment.ms", "1000")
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

func TestTombstonePassLeavesSpaceForAFullPass(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.sendTombstone("0")
		reserve := c.Host.Metrics().Reserve
		for i := range 8 { // the image must be large next to the part of the reserve that a pass may use
			value := make([]byte, reserve/32)
			_, _ = rand.Read(value)
			batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: value, Headers: wire.KeyHeaders(fmt.Append(nil, "large", i), false)}})
			c.Must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
		}
		c.ConfigureTopic("cleanup.policy", "compact", "delete.retention.ms", "10000", "segment.ms", "1000")
		c.after(5*time.Second, 18)
		c.sendTombstone("unused") // shares a segment with the image
		before := c.fs.Used()
		c.fs.SetCapacity(before + reserve + reserve*3/8) // the disk is not full, even with a second image
		c.after(time.Minute, 18)
		if used := c.fs.Used(); used > before+reserve/8 {
			t.Errorf("the disk has %d bytes after %d; %+v", used, before, c.s.CompactionStats())
		}
	})
}
