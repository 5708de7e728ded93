package server

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/partition"
)

func TestRetryAfterManyProducersAndAFailover(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		p, leader := k.producer("a"), k.leader("t", 0)()
		k.want("produce", p.produce(12, 0, 0, "payment"), nil)
		const perRequest, others = 64, partition.MaxProducers + 64
		for first := int64(0); first < others; first += perRequest {
			req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t"}}}
			for id := first; id < first+perRequest; id++ {
				batch := kmsg.ProduceRequestTopicPartition{Records: oneRecordBatch(0, id, 0, 0, "x")}
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, batch)
			}
			k.want("other producers", k.submit(req), nil)
		}
		n.halt(nodeAt(leader))
		n.restart(nodeAt(leader))
		clear(k.conns)
		k.eventually("the retry", func() bool { return p.produce(12, 0, 0, "payment") == 0 })
		if got := k.fetch("t", 0).HighWatermark; got != 1+others {
			t.Errorf("the partition has %d records, want %d", got, 1+others)
		}
	})
}
