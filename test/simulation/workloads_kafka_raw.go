package simulation

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// sequence is the state of an idempotent producer in one partition.
type sequence struct {
	producer *kmsg.InitProducerIDResponse // nil = it has no ID yet
	next     int32
}

// produceInOneSequence is an idempotent producer that, like aiokafka and unlike franz-go, cannot start a new sequence. It repeats a batch
// until that is acknowledged. Only lost data may force the application to create another producer.
func produceInOneSequence(a *actor) {
	c := a.newKafkaClient()
	defer c.Close()
	p := a.topic.partition(a.topic.anyPartition(a.rng))
	var seq sequence
	var s *model.Send
	for a.pause(600 * time.Millisecond) {
		if s == nil {
			s = a.newSend(p, false)
		}
		ctx, cancel := context.WithTimeout(a.ctx, patience)
		offset, err := a.produceOnce(ctx, c, &seq, s)
		cancel()
		switch {
		case err == nil:
			a.history.Finish(s, model.Acknowledged, uint64(offset)) // -1 becomes model.NoOffset
			a.succeeded()
			s, seq.next = nil, seq.next+1
		case !errors.Is(err, kerr.UnknownProducerID) && !errors.Is(err, kerr.OutOfOrderSequenceNumber):
			a.debug(a.name, "produce: %v", err)
		case a.history.Intact(p.Topic):
			a.fail(model.ClientsRecover, "%s cannot continue in %v with sequence number %d: %v", a.name, p, seq.next, err)
		default:
			s, seq = nil, sequence{}
		}
	}
}

// produceOnce sends a message to the node that is the partition's leader now.
func (a *actor) produceOnce(ctx context.Context, c *kgo.Client, seq *sequence, s *model.Send) (offset int64, err error) {
	if seq.producer == nil {
		id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c)
		if err != nil || id.ErrorCode != 0 {
			return 0, fmt.Errorf("no producer ID: %v, %v", id, err)
		}
		seq.producer = id
	}
	name, partition := a.topic.kafkaName(), int32(s.Partition.ID)
	leader, err := findLeader(ctx, c, name, partition)
	if err != nil {
		return 0, err
	}
	produced, err := produceRequest(name, partition, a.recordBatch(seq, s)).RequestWith(ctx, c.Broker(int(leader)))
	if err != nil {
		return 0, err
	}
	result := produced.Topics[0].Partitions[0]
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}

func findLeader(ctx context.Context, c *kgo.Client, topic string, partition int32) (int32, error) {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	for _, p := range metadata.Topics[0].Partitions {
		if p.Partition == partition && p.Leader >= 0 {
			return p.Leader, nil
		}
	}
	return 0, kerr.LeaderNotAvailable
}

func produceRequest(topic string, partition int32, records []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: int32(patience.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}},
	}}
}

// recordBatch encodes a send as the next batch of a sequence.
func (a *actor) recordBatch(seq *sequence, s *model.Send) []byte {
	var r kmsg.Record
	if s.Key != "" {
		r.Key = []byte(s.Key)
	}
	if !s.Tombstone {
		r.Value = a.topic.payload(s.ID)
	}
	r.Length = int32(len(r.AppendTo(nil)) - 1) // without the length itself, which takes one byte while it is 0
	now := time.Now().UnixMilli()
	batch := (&kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now, NumRecords: 1, Records: r.AppendTo(nil),
		ProducerID: seq.producer.ProducerID, ProducerEpoch: seq.producer.ProducerEpoch, FirstSequence: seq.next,
	}).AppendTo(nil)
	const lengthAt, crcAt = 8, 17 // each covers all that follows it
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-lengthAt-4))
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

// misbehaveWithKafka pipelines long polls and records that are refused over several connections to a partition's leader, and never reads
// the responses. That must cost other clients nothing, and leave no memory behind.
func misbehaveWithKafka(a *actor) {
	defer a.helpers.Wait()
	p := a.topic.partition(a.topic.anyPartition(a.rng))
	a.fork("neighbor", func(a *actor) { a.sendLargeMessages(p) })
	for sleep(a.ctx, time.Second) {
		leader := a.member(a.view.Load().primaries[p])
		if leader == nil {
			continue
		}
		stay := upTo(a.rng, 30*time.Second)
		for i := range pick(a.rng, 1, 4, 12, 16) {
			a.fork(fmt.Sprint(i), func(a *actor) { a.pipelineUnread(leader, p, stay) })
		}
		sleep(a.ctx, stay)
	}
}

// sendLargeMessages measures stalls with messages that, unlike those of the probes, wait while the node's memory for requests is used up.
func (a *actor) sendLargeMessages(p model.Partition) {
	c := a.connect()
	defer a.closeClient(c)
	for sleep(a.ctx, 2*time.Second) {
		if !a.steady.Load() {
			continue
		}
		s := a.newSend(p, true)
		m := a.message(s)
		if !s.Tombstone {
			m.Payload = largePayload(s.ID)
			a.history.Grow(p.Topic, len(m.Payload))
		}
		_ = a.try("send a large message", func(ctx context.Context) error { // the history has the outcome
			conf, err := c.Send(ctx, stream, p.Topic, wire.PartitionID(p.ID), m)
			a.finish(s, conf, err)
			return err
		})
	}
}

// pipelineUnread writes random requests to a new connection, and closes it after a time.
func (a *actor) pipelineUnread(n *node, p model.Partition, stay time.Duration) {
	ctx, cancel := context.WithTimeout(a.ctx, stay)
	defer cancel()
	conn, err := a.dial(ctx, address(n.host, kafkaPort))
	if err != nil {
		return
	}
	defer conn.Close()
	a.succeeded()
	socketOf(conn).LimitWindow(4 << 10)
	for i := range 1 + a.rng.Int32N(10) {
		var request kmsg.Request = &kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: a.rng.Int32N(60_000), MinBytes: 1 << 20, MaxBytes: 1 << 20,
			Topics: []kmsg.FetchRequestTopic{
				{Topic: a.topic.kafkaName(), Partitions: []kmsg.FetchRequestTopicPartition{{Partition: int32(p.ID), PartitionMaxBytes: 1 << 20}}},
			},
		}
		if i > 0 && !oneIn(a.rng, 4) {
			request = produceRequest(pick(a.rng, "missing", a.topic.kafkaName()), int32(p.ID), make([]byte, a.rng.IntN(500<<10)))
		} else {
			defer a.leaveUnread(n, 1<<20)()
		}
		_, _ = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, request, i)) // the node may have disconnected it
	}
	<-ctx.Done()
}
