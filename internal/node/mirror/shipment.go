package mirror

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
)

// maxMergedBytes limits a merged batch before compression. It is below Kafka's default limit of a batch.
const maxMergedBytes = 1000 << 10

// shipment is a partition's batch in a request to the source. A request takes one per partition, and a broker serves one request of a
// connection at a time. A producer without idempotence may send far more than one batch per round trip, so its waiting batches are merged.
// An idempotent one has at most five in flight, and builds larger ones meanwhile.
type shipment struct {
	parts     []*forward
	merger    recordbatch.Merger // of the parts, if there are several
	fetchedTo uint64             // see forward.afterFetch
}

// newShipment takes from a session the unsent batches that can join its first one. They may overtake those of idempotent producers, but
// not each other. It requires copier.mu.
func newShipment(s *session, first *forward, limit int) *shipment {
	out := &shipment{parts: []*forward{first}, fetchedTo: s.next}
	add := func(f *forward) bool {
		return !f.unchecked && !f.separate && f.batch.Mergeable() && out.merger.Add(f.batch, limit)
	}
	open := len(s.unsent) > 0 && add(first)
	s.unsent = slices.DeleteFunc(s.unsent, func(f *forward) bool {
		if !open || f.batch.ProducerID() >= 0 {
			return false
		}
		if open = add(f); open {
			out.parts = append(out.parts, f)
		}
		return open
	})
	return out
}

func (out *shipment) size() int { return max(len(out.parts[0].batch), out.merger.Size()) }

// assignOffsets divides the offsets of a successful answer among the parts, and returns them.
func (out *shipment) assignOffsets(answer *kmsg.ProduceResponseTopicPartition) span {
	all := span{uint64(answer.BaseOffset), uint64(answer.BaseOffset)}
	for _, f := range out.parts {
		f.stored, f.appendTime = span{all.next, all.next + uint64(f.batch.Count())}, uint64(max(0, answer.LogAppendTime))*1000
		all.next = f.stored.next
	}
	return all
}

// produceRequest compresses the merged batches. It needs no lock.
func produceRequest(sent map[*session]*shipment) *kmsg.ProduceRequest {
	req, topics := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(source.RequestTimeout.Milliseconds() / 2)}, map[string]int{}
	for s, out := range sent {
		at, named := topics[s.copy.name.Topic]
		if !named {
			at, topics[s.copy.name.Topic] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: s.copy.name.Topic, TopicID: s.topicID})
		}
		batch := out.parts[0].batch
		if len(out.parts) > 1 {
			batch = out.merger.Finish()
		}
		topic := &req.Topics[at]
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: s.copy.name.ID, Records: batch})
	}
	return req
}
