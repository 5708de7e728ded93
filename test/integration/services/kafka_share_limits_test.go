package services

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestShareGroupSeeksByRecordTime(t *testing.T) {
	t.Parallel()
	for start, want := range map[string]string{"by_duration:PT1H": "new:1 ahead:1", "latest": ""} {
		t.Run(start, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n, k := startShareNode(f)
				wantErrors(k, "the start", alterGroupConfigs(wire.QueueStart+"="+start))
				producer, now := f.KafkaClient(1, kgo.RecordPartitioner(kgo.ManualPartitioner())), time.Now()
				defer producer.Close()
				for i, value := range []string{"older", "old", "new", "ahead"} {
					r := &kgo.Record{Topic: "t", Value: []byte(value), Timestamp: now.AddDate(0, 0, i-2)}
					n.Check(producer.ProduceSync(t.Context(), r).FirstErr())
				}
				time.Sleep(time.Second)
				k.ShareConsumer("a").Fetch(want)
				at := wire.QueuePosition{To: wire.QueueToTime, Value: uint64(now.Add(-30 * time.Hour).UnixMicro())}
				n.Check(n.Root.ResetQueue(t.Context(), metadata.KafkaStream, "t", "g", at))
				k.ShareConsumer("b").Fetch("old:1 new:1 ahead:1")
			})
		})
	}
}

func TestShareFetchFillsItsLimitWithSmallBatches(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := startShareNode(f)
		producer := f.KafkaClient(1, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer producer.Close()
		for range 100 {
			n.Check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		}
		const limit = 5000
		c := k.ShareConsumer("a")
		resp := c.Call(c.Request(func(r *kmsg.ShareFetchRequest) { r.MaxBytes = limit })).(*kmsg.ShareFetchResponse)
		if got := len(resp.Topics[0].Partitions[0].Records); got < limit*9/10 || got > limit {
			t.Errorf("got %d of %d bytes", got, limit)
		}
	})
}

func TestShareFetchOmitsMostOfABatchThatIsNotLocked(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := startShareNode(f, wire.QueueOrderByKey+"=true")
		f.ProduceJobs(0, slices.Concat([]string{"a1", "a2"}, slices.Repeat([]string{"a3"}, 50), slices.Repeat([]string{"b1"}, 50))...)
		c := k.ShareConsumer("m")
		for _, resp := range []*kmsg.ShareFetchResponse{c.Fetch("a1:1 b1:1"), c.Fetch("a2:1", shareAcks(0, shareAccept))} {
			if size := len(resp.Topics[0].Partitions[0].Records); size > 100 {
				t.Errorf("the response has %d bytes of records", size)
			}
		}
	})
}
