package sourcetest

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	readCommitted    = 1      // an isolation level
	latest, earliest = -1, -2 // timestamps of ListOffsets
)

// awaitFetchable waits until a fetch would return records or an error, or its time is over.
func (s *Source) awaitFetchable(ctx context.Context, broker int32, req *kmsg.FetchRequest) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(req.MaxWaitMillis)*time.Millisecond)
	defer cancel()
	s.await(ctx, func() bool {
		for _, t := range req.Topics {
			for _, asked := range t.Partitions {
				if p, _ := s.fetchedPartition(broker, &t, &asked); p == nil || asked.FetchOffset < p.readableEnd(req.IsolationLevel) {
					return true
				}
			}
		}
		return req.MinBytes <= 0
	})
}

func (s *Source) fetchedPartition(broker int32, t *kmsg.FetchRequestTopic, asked *kmsg.FetchRequestTopicPartition) (*Partition, int16) {
	p, code := s.ledPartition(broker, t.Topic, t.TopicID, asked.Partition, asked.CurrentLeaderEpoch)
	if p != nil && (asked.FetchOffset < p.start || asked.FetchOffset > p.end) {
		return nil, kerr.OffsetOutOfRange.Code
	}
	return p, code
}

func (p *Partition) readableEnd(isolation int8) int64 {
	if isolation == readCommitted {
		return p.stable()
	}
	return p.end
}

func (s *Source) fetch(broker int32, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	total := 0
	for _, t := range req.Topics {
		answers := kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, asked := range t.Partitions {
			a := kmsg.NewFetchResponseTopicPartition()
			p, code := s.fetchedPartition(broker, &t, &asked)
			if a.Partition, a.ErrorCode, a.HighWatermark, a.RecordBatches = asked.Partition, code, -1, []byte{}; p != nil {
				p.read(&a, asked.FetchOffset, req.IsolationLevel, min(int(asked.PartitionMaxBytes), int(req.MaxBytes)-total), total == 0)
			}
			answers.Partitions, total = append(answers.Partitions, a), total+len(a.RecordBatches)
		}
		resp.Topics = append(resp.Topics, answers)
	}
}

// read cuts the batches at a size limit, which only the first batch of a response may exceed.
func (p *Partition) read(a *kmsg.FetchResponseTopicPartition, from int64, isolation int8, limit int, first bool) {
	a.LogStartOffset, a.LastStableOffset, a.HighWatermark = p.start, p.stable(), p.end
	next, end := from, p.readableEnd(isolation)
	for i, b := range p.batches[sort.Search(len(p.batches), func(i int) bool { return p.batches[i].next() > from }):] {
		if i == 0 && first {
			limit = max(limit, len(b.encoded))
		}
		room := limit - len(a.RecordBatches)
		if b.next() > end || room <= 0 || i == 0 && room < len(b.encoded) {
			break
		}
		a.RecordBatches, next = append(a.RecordBatches, b.encoded[:min(room, len(b.encoded))]...), b.next()
	}
	for _, t := range p.txns {
		if isolation == readCommitted && !t.committed && t.marker >= from && t.first < next {
			aborted := kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: t.producer, FirstOffset: t.first}
			a.AbortedTransactions = append(a.AbortedTransactions, aborted)
		}
	}
}

// listOffsets does not search by time.
func (s *Source) listOffsets(broker int32, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	for _, t := range req.Topics {
		answers := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			a := kmsg.NewListOffsetsResponseTopicPartition()
			p, code := s.ledPartition(broker, t.Topic, [16]byte{}, asked.Partition, asked.CurrentLeaderEpoch)
			switch a.Partition, a.ErrorCode = asked.Partition, code; {
			case p == nil:
			case asked.Timestamp == latest:
				a.Offset, a.LeaderEpoch = p.readableEnd(req.IsolationLevel), p.epoch()
			case asked.Timestamp == earliest:
				a.Offset, a.LeaderEpoch = p.start, p.retainedEpochs()[0].epoch
			default:
				a.ErrorCode = kerr.InvalidRequest.Code
			}
			answers.Partitions = append(answers.Partitions, a)
		}
		resp.Topics = append(resp.Topics, answers)
	}
}

func (s *Source) offsetForLeaderEpoch(broker int32, req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
	for _, t := range req.Topics {
		answers := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			p, code := s.ledPartition(broker, t.Topic, [16]byte{}, asked.Partition, asked.CurrentLeaderEpoch)
			a := kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: asked.Partition, ErrorCode: code, LeaderEpoch: -1, EndOffset: -1}
			if p != nil && 0 <= asked.LeaderEpoch && asked.LeaderEpoch <= p.epoch() {
				a.LeaderEpoch, a.EndOffset = p.endOfEpoch(asked.LeaderEpoch)
			}
			answers.Partitions = append(answers.Partitions, a)
		}
		resp.Topics = append(resp.Topics, answers)
	}
}

// retainedEpochs omits those that end at or before the log start, which Kafka forgets.
func (p *Partition) retainedEpochs() []epochStart {
	return p.epochs[sort.Search(len(p.epochs), func(i int) bool { return p.epochs[i].offset > p.start })-1:]
}

// endOfEpoch returns the newest known epoch up to the wanted one, and where the next begins.
func (p *Partition) endOfEpoch(wanted int32) (epoch int32, end int64) {
	epochs := p.retainedEpochs()
	switch i := slices.IndexFunc(epochs, func(e epochStart) bool { return e.epoch > wanted }); i {
	case -1:
		return wanted, p.end
	case 0:
		return wanted, p.start
	default:
		return epochs[i-1].epoch, epochs[i].offset
	}
}
