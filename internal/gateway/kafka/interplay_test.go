package kafka_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The time index is built before a pass, and must not find what the pass or DeleteRecords has deleted since.
func TestSearchByTimeOnCompactedTopic(t *testing.T) {
	n := start(t)
	c, admin, iggy := n.dial(), n.admin(), n.iggy()
	c.mustCreate("t", 1)
	produce := func(keys string, stamps ...int64) {
		producer := n.franz(kgo.ManualFlushing())
		for i, stamp := range stamps {
			r := &kgo.Record{Topic: "t", Key: []byte{keys[i]}, Value: []byte("v"), Timestamp: time.UnixMilli(stamp)}
			producer.Produce(n.ctx, r, func(_ *kgo.Record, err error) { must(0, err) })
		}
		must(0, producer.Flush(n.ctx))
	}
	const newest = -3
	want := func(asked, offset, timestamp int64) {
		t.Helper()
		req := listOffsetsRequest("t", asked)
		req.Version = 7
		got := call[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0]
		if got.ErrorCode != 0 || got.Offset != offset || got.Timestamp != timestamp {
			t.Errorf("timestamp %d: got %+v, want offset %d with %d", asked, got, offset, timestamp)
		}
	}
	produce("abca", 1000, 9000, 7000, 2000)
	produce("bdec", 3000, 8000, 4000, 5000)
	want(newest, 1, 9000)
	var changes []kmsg.IncrementalAlterConfigsRequestResourceConfig
	for name, value := range map[string]string{"cleanup.policy": "compact,delete", "segment.ms": "1"} {
		changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	wantCode(t, "enable compaction", c.alterIncrementally(kmsg.ConfigResourceTypeTopic, "t", changes...), nil)
	n.awaitMessages(iggy, "t", 5) // offsets 3 to 7
	want(0, 3, 2000)
	want(6000, 5, 8000)
	want(8001, -1, -1)
	want(newest, 5, 8000)

	if start, err := n.deleteRecords(admin, "t", 6); start != 6 || err != nil {
		t.Fatalf("the log starts at %d, error %v", start, err)
	}
	for range 2 { // with the old index, and with a new one
		want(0, 6, 4000)
		want(newest, 7, 5000)
		wantCode(t, "fetch of a deleted record", c.fetch(fetchRequest("t", 1000, 5))[0].ErrorCode, kerr.OffsetOutOfRange)
		n.Restart()
		c = n.dial()
	}
	produce("f", 6000)
	if records := n.consume("t", 3); records[0].Offset != 6 || records[1].LeaderEpoch >= records[2].LeaderEpoch {
		t.Errorf("the first offset is %d, and epoch %d follows %d", records[0].Offset, records[2].LeaderEpoch, records[1].LeaderEpoch)
	}
}

func (c *rawConn) alterIncrementally(
	kind kmsg.ConfigResourceType, name string, changes ...kmsg.IncrementalAlterConfigsRequestResourceConfig,
) int16 {
	return call[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name, Configs: changes}},
	}).Resources[0].ErrorCode
}

func TestRepeatOfDeletedBatchIsNotAppended(t *testing.T) {
	n := start(t)
	c := n.dial()
	c.mustCreate("t", 1)
	id := call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 4}).ProducerID
	first := batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = id, 0, 0 }, "a", "b")
	wantCode(t, "produce", c.produce("t", first).ErrorCode, nil)
	must(n.deleteRecords(n.admin(), "t", -1))
	n.Restart()
	c = n.dial()
	if repeat := c.produce("t", first); repeat.ErrorCode != 0 || repeat.BaseOffset != 0 || c.listOffset("t", -1) != 2 {
		t.Errorf("the repeat got %+v", repeat)
	}
}

// kafka-reassign-partitions sets and deletes the throttles of brokers, and fails if that is refused.
func TestBrokersAcceptOnlyThrottles(t *testing.T) {
	c := start(t).dial()
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "leader.replication.throttled.rate"}
	change.Op = kmsg.IncrementalAlterConfigOpDelete
	wantCode(t, "delete", c.alterIncrementally(kmsg.ConfigResourceTypeBroker, "0", change), nil)
	change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, new("1000")
	wantCode(t, "set", c.alterIncrementally(kmsg.ConfigResourceTypeBroker, "0", change), nil)
	for name, value := range map[string]string{change.Name: "fast", "num.io.threads": "1"} {
		change.Name, change.Value = name, &value
		wantCode(t, name, c.alterIncrementally(kmsg.ConfigResourceTypeBroker, "0", change), kerr.InvalidRequest)
	}
}
