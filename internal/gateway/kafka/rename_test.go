package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Clients number their batches per topic name.
func TestProducerSequencesFollowTheName(t *testing.T) {
	for _, timestamps := range []string{"CreateTime", "LogAppendTime"} {
		t.Run(timestamps, func(t *testing.T) {
			n := start(t)
			c := n.dial()
			const refused = -1
			send := func(topic string, sequence int32, value string, offset int64) {
				t.Helper()
				got := c.produce(topic, batch(func(b *kmsg.RecordBatch) {
					b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.FirstTimestamp, b.MaxTimestamp = 7, 0, sequence, 1, 1
				}, value))
				if got.BaseOffset != offset || offset == refused && got.ErrorCode != kerr.NotLeaderForPartition.Code {
					t.Fatalf("batch %d for %s: offset %d and code %d, want %d", sequence, topic, got.BaseOffset, got.ErrorCode, offset)
				}
			}
			c.mustCreate("a", 1, "message.timestamp.type", timestamps)
			send("a", 0, "x", 0)
			send("a", 1, "x", 1)

			n.rename("a", "b")
			send("b", 2, "x", refused) // it must not overtake the first two
			send("b", 0, "x", 2)
			send("b", 1, "x", 3)
			send("b", 0, "x", 2) // a retry

			n.rename("b", "a")
			send("a", 1, "x", 1) // a retry from before both renames
			send("a", 0, "y", 4) // the client has dropped its state for the name

			n.rename("a", "b")
			send("b", 9, "x", refused) // the earlier batches went to another topic of this name
			send("b", 9, "x", 5)
			send("b", 10, "x", 6)
		})
	}
}

func (n node) rename(from, to string) {
	n.t.Helper()
	must(0, n.iggy().UpdateTopic(n.ctx, "kafka", from, to, nil))
}

// librdkafka ignores a leader whose epoch is below one that it has seen under the same name.
func TestLeaderEpochOfANameNeverFalls(t *testing.T) {
	n := start(t)
	c := n.dial()
	epoch := func() int32 { return c.metadata("t").Topics[0].Partitions[0].LeaderEpoch }
	c.mustCreate("t", 1)
	wantCode(t, "Produce", c.produce("t", batch(nil, "a")).ErrorCode, nil)
	n.rename("t", "mistake")
	c.mustCreate("t", 1)
	seen := epoch()
	must(0, n.iggy().DeleteTopic(n.ctx, "kafka", "t"))
	n.rename("mistake", "t")
	n.eventually("a higher epoch", func() bool { return epoch() > seen })
	n.eventually("a second record", func() bool { return c.produce("t", batch(nil, "b")).BaseOffset >= 1 })
}
