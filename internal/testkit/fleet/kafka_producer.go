package fleet

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// RawProducer is a transactional id with a producer id and an epoch. Its methods take the version of the request and return the error code.
// A copy stands for an instance that does not learn of later epochs.
type RawProducer struct {
	*RawKafka

	Name  string
	ID    int64
	Epoch int16
	Topic string
}

// Producer initializes a new instance that writes to the topic "t".
func (k *RawKafka) Producer(name string) RawProducer {
	k.T.Helper()
	p := RawProducer{k, name, -1, -1, "t"}
	k.Want("InitProducerId", p.Init(5, time.Minute), nil)
	return p
}

// With returns a copy that claims another producer id and epoch.
func (p RawProducer) With(id int64, epoch int16) *RawProducer {
	p.ID, p.Epoch = id, epoch
	return &p
}

func (p *RawProducer) OwnCoordinator() func() string { return p.Coordinator(TransactionKey, p.Name) }

func (p *RawProducer) InitRequest(version int16, timeout time.Duration) *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{
		Version: version, TransactionalID: &p.Name, TransactionTimeoutMillis: int32(timeout.Milliseconds()),
		ProducerID: p.ID, ProducerEpoch: p.Epoch,
	}
}

func (p *RawProducer) Init(version int16, timeout time.Duration) int16 {
	code := func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode }
	resp := Routed(p.RawKafka, p.OwnCoordinator(), p.InitRequest(version, timeout), code)
	if resp.ErrorCode == 0 {
		p.ID, p.Epoch = resp.ProducerID, resp.ProducerEpoch
	}
	return resp.ErrorCode
}

func (p *RawProducer) AddRequest(version int16, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{
		Version: version, TransactionalID: p.Name, ProducerID: p.ID, ProducerEpoch: p.Epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.Topic, Partitions: partitions}},
	}
}

// AddAll returns the code of each partition.
func (p *RawProducer) AddAll(version int16, partitions ...int32) map[int32]int16 {
	resp := Routed(p.RawKafka, p.OwnCoordinator(), p.AddRequest(version, partitions...), func(r *kmsg.AddPartitionsToTxnResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	codes := map[int32]int16{}
	for _, result := range resp.Topics[0].Partitions {
		codes[result.Partition] = result.ErrorCode
	}
	return codes
}

func (p *RawProducer) Add(version int16, partition int32) int16 {
	return p.AddAll(version, partition)[partition]
}

func (p *RawProducer) AddOffsetsRequest(version int16, group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{Version: version, TransactionalID: p.Name, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: group}
}

func (p *RawProducer) AddOffsets(version int16, group string) int16 {
	code := func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }
	return Routed(p.RawKafka, p.OwnCoordinator(), p.AddOffsetsRequest(version, group), code).ErrorCode
}

func (p *RawProducer) EndRequest(version int16, commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{Version: version, TransactionalID: p.Name, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: commit}
}

func (p *RawProducer) End(version int16, commit bool) int16 {
	resp := Routed(p.RawKafka, p.OwnCoordinator(), p.EndRequest(version, commit), func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if resp.ErrorCode == 0 && version >= 5 {
		p.ID, p.Epoch = resp.ProducerID, resp.ProducerEpoch
	}
	return resp.ErrorCode
}

func (p *RawProducer) Commit(version int16) int16 { return p.End(version, true) }
func (p *RawProducer) Abort(version int16) int16  { return p.End(version, false) }

func (p *RawProducer) ProduceRequest(version int16, partition, sequence int32, value string) *kmsg.ProduceRequest {
	batch := OneRecordBatch(TransactionalBatch, p.ID, p.Epoch, sequence, value)
	return &kmsg.ProduceRequest{Version: version, TransactionID: &p.Name, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

func ProduceCode(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }

func (c *KafkaConn) Produce(req *kmsg.ProduceRequest) int16 {
	return ProduceCode(c.Call(req).(*kmsg.ProduceResponse))
}

func (p *RawProducer) Produce(version int16, partition, sequence int32, value string) int16 {
	p.T.Helper()
	return p.Submit(p.ProduceRequest(version, partition, sequence, value))
}

func (k *RawKafka) Submit(req *kmsg.ProduceRequest) int16 {
	k.T.Helper()
	t := req.Topics[0]
	result := Routed(k, k.Leader(t.Topic, t.Partitions[0].Partition), req, ProduceCode).Topics[0].Partitions[0]
	if result.ErrorCode != 0 && result.BaseOffset != -1 {
		k.T.Errorf("a refused batch has the offset %d", result.BaseOffset)
	}
	return result.ErrorCode
}

// OffsetRequest commits for partition 0, as a client that is not a member.
func (p *RawProducer) OffsetRequest(version int16, group string, offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: p.Name, Group: group, ProducerID: p.ID, ProducerEpoch: p.Epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: p.Topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
		},
	}
}

func (p *RawProducer) SendOffset(version int16, group string, offset int64) int16 {
	return p.SubmitOffset(p.OffsetRequest(version, group, offset))
}

func (k *RawKafka) SubmitOffset(req *kmsg.TxnOffsetCommitRequest) int16 {
	code := func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	return code(Routed(k, k.Coordinator(GroupKey, req.Group), req, code))
}

// FetchOffset returns a group's offset for partition 0 of the producer's topic.
func (p *RawProducer) FetchOffset(group string, stable bool) (offset int64, code int16) {
	req := &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: stable, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: p.Topic, Partitions: []int32{0}}},
	}
	resp := Routed(p.RawKafka, p.Coordinator(GroupKey, group), req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
	if resp.ErrorCode != 0 {
		return -1, resp.ErrorCode
	}
	return resp.Topics[0].Partitions[0].Offset, resp.Topics[0].Partitions[0].ErrorCode
}

// WantOffset waits until the group's offset is stable, and compares it.
func (p *RawProducer) WantOffset(group string, want int64) {
	p.T.Helper()
	offset, code := int64(0), int16(0)
	p.Eventually("a stable offset", func() bool { offset, code = p.FetchOffset(group, true); return code == 0 })
	if offset != want {
		p.T.Errorf("the offset of %s is %d, want %d", group, offset, want)
	}
}

func (p *RawProducer) Describe() kmsg.DescribeTransactionsResponseTransactionState {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.Name}}
	code := func(r *kmsg.DescribeTransactionsResponse) int16 { return r.TransactionStates[0].ErrorCode }
	return Routed(p.RawKafka, p.OwnCoordinator(), req, code).TransactionStates[0]
}

func (p *RawProducer) AwaitState(state string) {
	p.T.Helper()
	p.Eventually(state, func() bool { return p.Describe().State == state })
}
