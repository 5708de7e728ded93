package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// fetch is one Fetch request with its converted response.
type fetch struct {
	req       *kmsg.FetchRequest
	asked     []askedPartition
	sent      time.Time
	bytes     int // of all batches in the response
	converted int // bytes of their records
	probed    int // of bytes, those of probes that brought nothing new
}

// askedPartition is a session's part of a fetch.
type askedPartition struct {
	session    *session
	topic      *metadata.Topic
	next       uint64
	probe      bool   // it begins at the offset before next
	drainedFor uint64 // see session.drainedFor

	err       error // the other fields are set only if it is nil
	answer    *kmsg.FetchResponseTopicPartition
	deferred  bool // the next fetch has to bring the records again
	converted convert.Result
	invalid   error // of the batch after the converted ones
}

// responseKey finds a partition in a response. Newer versions of Fetch and Produce identify a topic by its id alone.
type responseKey struct {
	name      string
	id        [16]byte
	partition int32
}

func findAnswer[P any](answers map[responseKey]*P, s *session) *P {
	if p := answers[responseKey{id: s.topicID, partition: s.copy.name.ID}]; p != nil {
		return p
	}
	return answers[responseKey{name: s.copy.name.Topic, partition: s.copy.name.ID}]
}

func newFetch(size int) *fetch {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = -1, 1, int32(size), int32(longWait.Milliseconds())
	req.IsolationLevel = 1 // read_committed
	convert.AskForExport(req)
	return &fetch{req: req}
}

func (r *fetch) partitionBytes() int { return int(r.req.MaxBytes)/4 + 1 }

func (r *fetch) hurry() { r.req.MaxWaitMillis = int32(shortWait.Milliseconds()) }

// add requires copier.mu.
func (r *fetch) add(s *session) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = s.copy.name.ID, s.epoch, int64(s.next), int32(r.partitionBytes())
	a := askedPartition{session: s, topic: s.copy.topic, next: s.next, probe: s.phase == probing, drainedFor: s.drainedFor()}
	if s.planned++; a.probe {
		p.FetchOffset--
	}
	awaited := slices.ContainsFunc(s.uncopied, func(f *forward) bool { return f.afterFetch > s.answered })
	if m := s.copy.topic.Mirror; awaited || m.State == wire.MirrorPromoting && s.settled != m.Revision {
		r.hurry()
	}
	if n := len(r.req.Topics); n == 0 || r.req.Topics[n-1].Topic != s.copy.name.Topic {
		r.req.Topics = append(r.req.Topics, kmsg.FetchRequestTopic{Topic: s.copy.name.Topic, TopicID: s.topicID})
	}
	topic := &r.req.Topics[len(r.req.Topics)-1]
	topic.Partitions = append(topic.Partitions, p)
	r.asked = append(r.asked, a)
}

// execute sends the request and converts the response. It needs no lock.
func (r *fetch) execute(ctx context.Context, to kmsg.Requestor, maxBatch int) error {
	r.sent = time.Now()
	resp, err := r.req.RequestWith(ctx, to)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return err
	}
	answers := make(map[responseKey]*kmsg.FetchResponseTopicPartition, len(r.asked))
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			answers[responseKey{t.Topic, t.TopicID, t.Partitions[i].Partition}] = &t.Partitions[i]
		}
	}
	for i := range r.asked {
		a := &r.asked[i]
		switch a.answer = findAnswer(answers, a.session); {
		case a.answer == nil && resp.ThrottleMillis > 0: // a source enforces its quota with an empty response
			a.deferred = true
		case a.answer == nil:
			a.err = source.ErrOmitted
		case a.answer.ErrorCode != 0:
			a.err = kerr.ErrorForCode(a.answer.ErrorCode)
		case a.answer.LogStartOffset > int64(a.next) || a.answer.HighWatermark < int64(a.next):
			a.err = badBounds(a.answer.LogStartOffset, a.answer.HighWatermark, a.next)
		case len(a.answer.RecordBatches) > 0:
			r.convert(a, maxBatch)
		default:
			a.deferred = a.probe && r.bytes > 0 // earlier partitions may have filled the response
		}
	}
	return nil
}

// convert defers a partition whose first batch the size limit has cut, or whose records would exceed the fetch's memory. Neither can
// happen to the first partition with records.
func (r *fetch) convert(a *askedPartition, maxBatch int) {
	_, _, err := recordbatch.Parse(a.answer.RecordBatches)
	switch cut := errors.Is(err, recordbatch.ErrCorrupt); {
	case cut && r.bytes == 0:
		a.err = stopf("the batch at offset %d: %v", a.next, err)
	case cut || r.converted > int(r.req.MaxBytes):
		a.deferred = true
	default:
		if a.converted, err = convert.Response(a.answer, a.next, maxBatch); err != nil {
			a.invalid = stopReason(err.Error())
		}
	}
	r.bytes, r.converted = r.bytes+len(a.answer.RecordBatches), r.converted+a.converted.Bytes
	if a.probe && len(a.converted.Records) == 0 {
		r.probed += len(a.answer.RecordBatches)
	}
}
