package sourcetest

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rememberedBatches is how many of a producer's batches Kafka recognizes as duplicates.
const rememberedBatches = 5

func (s *Source) initProducerID(_ int32, _ *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) {
	resp.ProducerID = s.newID()
}

func (s *Source) produce(broker int32, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	for _, t := range req.Topics {
		answers := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, sent := range t.Partitions {
			a := kmsg.NewProduceResponseTopicPartition()
			p, code := s.ledPartition(broker, t.Topic, t.TopicID, sent.Partition, -1)
			if a.Partition, a.BaseOffset, a.ErrorCode = sent.Partition, -1, code; p != nil {
				a.BaseOffset, a.ErrorCode = p.produce(sent.Records)
				a.LogStartOffset = p.start
			}
			answers.Partitions = append(answers.Partitions, a)
		}
		resp.Topics = append(resp.Topics, answers)
	}
	s.wake()
}

// produce accepts any first sequence number of a producer, as Kafka does.
func (p *Partition) produce(encoded []byte) (offset int64, code int16) {
	b, valid := decodeBatch(encoded)
	if p.s.deniesWrites(p.topic) {
		return -1, kerr.TopicAuthorizationFailed.Code
	} else if !valid {
		return -1, kerr.CorruptMessage.Code
	}
	recent := p.recentBatches(b.ProducerID)
	if len(recent) == 0 {
		return p.append(b), 0
	}
	duplicate := slices.IndexFunc(recent, func(old *batch) bool {
		return old.ProducerEpoch == b.ProducerEpoch && old.FirstSequence == b.FirstSequence && old.NumRecords == b.NumRecords
	})
	switch last := recent[0]; {
	case b.ProducerEpoch < last.ProducerEpoch:
		return -1, kerr.InvalidProducerEpoch.Code
	case duplicate >= 0:
		return recent[duplicate].FirstOffset, 0
	case b.ProducerEpoch > last.ProducerEpoch && b.FirstSequence != 0,
		b.ProducerEpoch == last.ProducerEpoch && b.FirstSequence != last.FirstSequence+last.NumRecords:
		return -1, kerr.OutOfOrderSequenceNumber.Code
	}
	return p.append(b), 0
}

// recentBatches returns the last batches of an idempotent producer, newest first.
func (p *Partition) recentBatches(producer int64) (recent []*batch) {
	for i := len(p.written) - 1; producer >= 0 && i >= 0 && len(recent) < rememberedBatches; i-- {
		if p.written[i].ProducerID == producer {
			recent = append(recent, p.written[i])
		}
	}
	return recent
}
