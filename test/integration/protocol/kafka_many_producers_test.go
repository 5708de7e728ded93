package protocol

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func TestRetryAfterManyProducersAndAFailover(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		p, leader := k.Producer("a"), k.Leader("t", 0)()
		k.Want("produce", p.Produce(12, 0, 0, "payment"), nil)
		const perRequest, others = 64, partition.MaxProducers + 64
		for first := int64(0); first < others; first += perRequest {
			req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t"}}}
			for id := first; id < first+perRequest; id++ {
				batch := kmsg.ProduceRequestTopicPartition{Records: fleet.OneRecordBatch(0, id, 0, 0, "x")}
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, batch)
			}
			k.Want("other producers", k.Submit(req), nil)
		}
		n.Halt(fleet.NodeAt(leader))
		n.Restart(fleet.NodeAt(leader))
		clear(k.Conns)
		k.Eventually("the retry", func() bool { return p.Produce(12, 0, 0, "payment") == 0 })
		if got := k.Fetch("t", 0).HighWatermark; got != 1+others {
			t.Errorf("the partition has %d records, want %d", got, 1+others)
		}
	})
}

func TestForgottenProducerDoesNotOvertakeItsRefusedBatch(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := fleet.StartRawKafka(f)
		request := func(partition, sequence int32, producers ...int64) *kmsg.ProduceRequest {
			req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t"}}}
			for _, id := range producers {
				batch := kmsg.ProduceRequestTopicPartition{Partition: partition, Records: fleet.OneRecordBatch(0, id, 0, sequence, "x")}
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, batch)
			}
			return req
		}
		const perRequest, beyondTheTable = 512, 1<<15 + 512
		producers := make([]int64, beyondTheTable)
		for i := range producers {
			producers[i] = int64(i)
		}
		for some := range slices.Chunk(producers, perRequest) {
			k.Want("first batches", k.Submit(request(0, 0, some...)), nil)
		}
		c := k.Connect(k.Leader("t", 0)())
		k.Want("a failure in another partition", c.Produce(request(99, 1, 0)), kerr.UnknownTopicOrPartition)
		for _, p := range c.Call(request(0, 7, 0, 2)).(*kmsg.ProduceResponse).Topics[0].Partitions {
			k.Want("a forgotten producer without a predecessor", p.ErrorCode, nil)
		}
		failing := request(0, 1, 1)
		failing.Topics[0].Partitions[0].Records = fleet.BatchOfRecord(0, 1, 0, 1, kmsg.Record{OffsetDelta: 1})
		k.Want("a batch that fails", c.Produce(failing), kerr.InvalidRecord)
		k.Want("its successor", c.Produce(request(0, 2, 1)), kerr.NotLeaderForPartition)
		k.Want("the oldest batch", c.Produce(request(0, 1, 1)), nil)
		k.Want("its successor again", c.Produce(request(0, 2, 1)), nil)
	})
}

func TestIdempotentProducerContinuesAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	fleet.RunPowerRig(t, func(t *testing.T, r *fleet.PowerRig) {
		k := r.Kafka
		id := k.At(k.Seed).Call(&kmsg.InitProducerIDRequest{Version: 5, ProducerID: -1, ProducerEpoch: -1}).(*kmsg.InitProducerIDResponse)
		k.Want("InitProducerId", id.ErrorCode, nil)
		produce := func(sequence int32, value string, want int64) {
			t.Helper()
			batch := kmsg.ProduceRequestTopicPartition{Records: fleet.OneRecordBatch(0, id.ProducerID, id.ProducerEpoch, sequence, value)}
			req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{batch}},
			}}
			got := fleet.Routed(k, k.Leader("t", 0), req, fleet.ProduceCode).Topics[0].Partitions[0]
			if got.ErrorCode != 0 || got.BaseOffset != want {
				t.Fatalf("%s: offset %d and error %v, want offset %d", value, got.BaseOffset, kerr.ErrorForCode(got.ErrorCode), want)
			}
		}
		produce(0, "a", 0)
		produce(1, "b", 1)
		r.FailPower()
		produce(1, "b", 1) // as if the reply had been lost
		produce(2, "c", 2+partition.MinGap)
		produce(1, "b", 1)
		produce(2, "c", 2+partition.MinGap)
		k.WantCommitted("t", 0, "a", "b", "c")
	})
}
