package server

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rawProducer is a transactional id with a producer id and an epoch. Its methods take the version of the request and return the error code.
// A copy stands for an instance that does not learn of later epochs.
type rawProducer struct {
	*rawKafka

	name  string
	id    int64
	epoch int16
	topic string
}

// producer initializes a new instance that writes to the topic "t".
func (k *rawKafka) producer(name string) rawProducer {
	k.t.Helper()
	p := rawProducer{k, name, -1, -1, "t"}
	k.want("InitProducerId", p.init(5, time.Minute), nil)
	return p
}

// with returns a copy that claims another producer id and epoch.
func (p rawProducer) with(id int64, epoch int16) *rawProducer {
	p.id, p.epoch = id, epoch
	return &p
}

func (p *rawProducer) ownCoordinator() func() string { return p.coordinator(transactionKey, p.name) }

func (p *rawProducer) initRequest(version int16, timeout time.Duration) *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{
		Version: version, TransactionalID: &p.name, TransactionTimeoutMillis: int32(timeout.Milliseconds()),
		ProducerID: p.id, ProducerEpoch: p.epoch,
	}
}

func (p *rawProducer) init(version int16, timeout time.Duration) int16 {
	code := func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode }
	resp := routed(p.rawKafka, p.ownCoordinator(), p.initRequest(version, timeout), code)
	if resp.ErrorCode == 0 {
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	return resp.ErrorCode
}

func (p *rawProducer) addRequest(version int16, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{
		Version: version, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.topic, Partitions: partitions}},
	}
}

// addAll returns the code of each partition.
func (p *rawProducer) addAll(version int16, partitions ...int32) map[int32]int16 {
	resp := routed(p.rawKafka, p.ownCoordinator(), p.addRequest(version, partitions...), func(r *kmsg.AddPartitionsToTxnResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	codes := map[int32]int16{}
	for _, result := range resp.Topics[0].Partitions {
		codes[result.Partition] = result.ErrorCode
	}
	return codes
}

func (p *rawProducer) add(version int16, partition int32) int16 {
	return p.addAll(version, partition)[partition]
}

func (p *rawProducer) addOffsetsRequest(version int16, group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{Version: version, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group}
}

func (p *rawProducer) addOffsets(version int16, group string) int16 {
	code := func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }
	return routed(p.rawKafka, p.ownCoordinator(), p.addOffsetsRequest(version, group), code).ErrorCode
}

func (p *rawProducer) endRequest(version int16, commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{Version: version, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}
}

func (p *rawProducer) end(version int16, commit bool) int16 {
	resp := routed(p.rawKafka, p.ownCoordinator(), p.endRequest(version, commit), func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if resp.ErrorCode == 0 && version >= 5 {
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	return resp.ErrorCode
}

func (p *rawProducer) commit(version int16) int16 { return p.end(version, true) }
func (p *rawProducer) abort(version int16) int16  { return p.end(version, false) }

func (p *rawProducer) produceRequest(version int16, partition, sequence int32, value string) *kmsg.ProduceRequest {
	batch := oneRecordBatch(transactionalBatch, p.id, p.epoch, sequence, value)
	return &kmsg.ProduceRequest{Version: version, TransactionID: &p.name, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

func produceCode(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }

func (c *kafkaConn) produce(req *kmsg.ProduceRequest) int16 {
	return produceCode(c.call(req).(*kmsg.ProduceResponse))
}

func (p *rawProducer) produce(version int16, partition, sequence int32, value string) int16 {
	p.t.Helper()
	return p.submit(p.produceRequest(version, partition, sequence, value))
}

func (k *rawKafka) submit(req *kmsg.ProduceRequest) int16 {
	k.t.Helper()
	t := req.Topics[0]
	result := routed(k, k.leader(t.Topic, t.Partitions[0].Partition), req, produceCode).Topics[0].Partitions[0]
	if result.ErrorCode != 0 && result.BaseOffset != -1 {
		k.t.Errorf("a refused batch has the offset %d", result.BaseOffset)
	}
	return result.ErrorCode
}

// offsetRequest commits for partition 0, as a client that is not a member.
func (p *rawProducer) offsetRequest(version int16, group string, offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: p.name, Group: group, ProducerID: p.id, ProducerEpoch: p.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: p.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
		},
	}
}

func (p *rawProducer) sendOffset(version int16, group string, offset int64) int16 {
	return p.submitOffset(p.offsetRequest(version, group, offset))
}

func (k *rawKafka) submitOffset(req *kmsg.TxnOffsetCommitRequest) int16 {
	code := func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	return code(routed(k, k.coordinator(groupKey, req.Group), req, code))
}

// fetchOffset returns a group's offset for partition 0 of the producer's topic.
func (p *rawProducer) fetchOffset(group string, stable bool) (offset int64, code int16) {
	req := &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: stable, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: p.topic, Partitions: []int32{0}}},
	}
	resp := routed(p.rawKafka, p.coordinator(groupKey, group), req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
	if resp.ErrorCode != 0 {
		return -1, resp.ErrorCode
	}
	return resp.Topics[0].Partitions[0].Offset, resp.Topics[0].Partitions[0].ErrorCode
}

// wantOffset waits until the group's offset is stable, and compares it.
func (p *rawProducer) wantOffset(group string, want int64) {
	p.t.Helper()
	offset, code := int64(0), int16(0)
	p.eventually("a stable offset", func() bool { offset, code = p.fetchOffset(group, true); return code == 0 })
	if offset != want {
		p.t.Errorf("the offset of %s is %d, want %d", group, offset, want)
	}
}

func (p *rawProducer) describe() kmsg.DescribeTransactionsResponseTransactionState {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
	code := func(r *kmsg.DescribeTransactionsResponse) int16 { return r.TransactionStates[0].ErrorCode }
	return routed(p.rawKafka, p.ownCoordinator(), req, code).TransactionStates[0]
}

func (p *rawProducer) awaitState(state string) {
	p.t.Helper()
	p.eventually(state, func() bool { return p.describe().State == state })
}
