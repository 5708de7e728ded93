package kafka_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
)

func (n node) awaitMessages(iggy *client.Client, topic string, want uint64) {
	n.t.Helper()
	n.eventually("the pass", func() bool { return must(iggy.Topic(n.ctx, "kafka", topic)).MessagesCount == want })
}

func TestCompactedTopic(t *testing.T) {
	n := start(t)
	c, iggy := n.dial(), n.iggy()
	c.mustCreate("state", 1, "cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
	c.mustCreate("stamped", 1, "cleanup.policy", "compact,delete", "segment.ms", "1", "message.timestamp.type", "LogAppendTime")

	refused := c.produce("state", batch(nil, "no key"))
	wantCode(t, "a record without a key", refused.ErrorCode, kerr.InvalidRecord)
	if !strings.Contains(*refused.ErrorMessage, "compacted, and 1 of 1 records have no key") {
		t.Errorf("the error is %q", *refused.ErrorMessage)
	}

	producer, at := n.franz(kgo.ManualFlushing(), kgo.ProducerBatchCompression(kgo.ZstdCompression())), time.UnixMilli(1_700_000_000_000)
	for _, topic := range []string{"state", "stamped"} {
		for i, key := range "abcabdab" {
			r := &kgo.Record{Topic: topic, Key: []byte{byte(key)}, Value: fmt.Append(nil, i), Timestamp: at.Add(time.Duration(i) * time.Second)}
			if r.Headers = []kgo.RecordHeader{{Key: "h", Value: r.Value}}; i == 6 {
				r.Value = nil
			}
			producer.Produce(n.ctx, r, nil)
		}
	}
	must(0, producer.Flush(n.ctx))
	n.awaitMessages(iggy, "state", 4)
	n.awaitMessages(iggy, "stamped", 4)

	var got []string
	for _, r := range n.consume("state", 4) {
		got = append(got, fmt.Sprintf("%d:%s=%s/%v/%s/%v", r.Offset, r.Key, r.Value, r.Value == nil, r.Headers[0].Value, r.Timestamp.Sub(at)))
	}
	if want := "2:c=2/false/2/2s 5:d=5/false/5/5s 6:a=/true/6/6s 7:b=7/false/7/7s"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
	if r := n.consume("state", 1, kgo.ConsumeResetOffset(kgo.NewOffset().At(3)))[0]; r.Offset != 5 {
		t.Errorf("reading from a gap begins at offset %d", r.Offset)
	}
	if r := n.consume("stamped", 4)[0]; r.Attrs.TimestampType() != 1 || !r.Timestamp.After(at.Add(time.Hour)) {
		t.Errorf("timestamp %v of type %d", r.Timestamp, r.Attrs.TimestampType())
	}
	for timestamp, want := range map[int64]int64{-2: 0, -1: 8, 0: 2} {
		if got := c.listOffset("state", timestamp); got != want {
			t.Errorf("the offset for timestamp %d is %d, want %d", timestamp, got, want)
		}
	}
}
