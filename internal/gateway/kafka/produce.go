package kafka

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

const (
	// unpackedPerRequest is how many batches of the largest size one request may decompress to.
	unpackedPerRequest = 4
	// maxRecordErrors is how many records without a key or with a refused timestamp one response names.
	maxRecordErrors = 1000
	// produceByIDSince is the first version that addresses topics by id instead of by name.
	produceByIDSince = 13
)

// produceCall is a Produce request in progress. The reader builds it and submits the batches; from then on it belongs to the goroutine that
// runs its finisher. Other goroutines only store a batch's outcome and send the batch on done.
type produceCall struct {
	c        *conn
	resp     *kmsg.ProduceResponse
	batches  []producedBatch
	done     chan *producedBatch // has capacity for all batches
	inFlight int
	unpacked int // how many more bytes may be decompressed
	named    int // how many refused records the response names

	timeout  time.Duration
	silent   bool      // acks is 0
	started  time.Time // when its first batch was submitted
	sent     time.Time // by its client; an estimate
	answerAt time.Time // the response must not leave earlier

	forwarded   bool           // a batch goes to the source of a mirror
	transaction *requestGrants // nil unless the request has a transactional id
}

// produce validates and submits each batch. Every acks setting waits for the quorum.
//
// It runs on the reader, so batches reach each partition in the order of the requests, and the next request is read while this one is being
// replicated.
func (c *conn) produce(req *kmsg.ProduceRequest) finisher {
	access, err := c.client.Access()
	if err != nil {
		c.auth = failed
		return completed(nil, err)
	}
	c.carriesData.Store(true)
	count := 0
	for i := range req.Topics {
		count += len(req.Topics[i].Partitions)
	}
	// batches is allocated at its final capacity, because the store keeps pointers to its elements.
	call := &produceCall{
		c: c, resp: req.ResponseKind().(*kmsg.ProduceResponse), batches: make([]producedBatch, 0, count),
		done: make(chan *producedBatch, count), unpacked: unpackedPerRequest * c.g.maxBatch,
		timeout: requestTimeout(req.TimeoutMillis), silent: req.Acks == 0, started: time.Now(), sent: c.sent,
	}
	if req.TransactionID != nil {
		call.transaction = c.obtainGrants(access, req)
	}
	call.resp.Topics = make([]kmsg.ProduceResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		partitions := make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))
		call.resp.Topics[i] = kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
		if req.Version >= produceByIDSince { // the connection tracks producers by name; submit reports an unknown id
			if found, err := topicByID(access, t.TopicID); err == nil {
				t.Topic = found.Kafka.Name
			}
		}
		for j, p := range t.Partitions {
			partitions[j].Default()
			partitions[j].Partition = p.Partition
			call.batches = append(call.batches, producedBatch{call: call, out: &partitions[j]})
			b := &call.batches[len(call.batches)-1]
			b.producer = producerKey{t.Topic, p.Partition, -1}
			if b.err = b.submit(access, req, &t, p.Records); b.err == nil {
				// This stays the result unless await receives the outcome in time.
				b.err = wire.ErrTransientNotCommitted
				call.inFlight++
			} else {
				c.retained -= int64(len(p.Records))
			}
		}
	}
	c.produced = call
	submitted := time.Now()
	return func() (kmsg.Response, error) {
		call.await(submitted)
		if !call.answerAt.IsZero() {
			clock.Sleep(c.closing, time.Until(call.answerAt))
		}
		if err := call.complete(); call.silent {
			return nil, err // closing the connection is the only way to make such a producer refresh its metadata
		}
		return call.resp, nil
	}
}

// check validates a batch. It limits how much one request may decompress, and how many requests do so at a time.
func (call *produceCall) check(batch recordbatch.Batch) (recordbatch.Summary, error) {
	g := call.c.g
	if batch.Codec() == recordbatch.Uncompressed {
		return recordbatch.Check(batch, g.maxBatch)
	}
	if call.unpacked <= 0 {
		return recordbatch.Summary{}, errorf(codeMessageTooLarge, "the request unpacks to more than %d bytes", unpackedPerRequest*g.maxBatch)
	}
	g.decompressing <- struct{}{} // holders only compute, so the wait is short
	defer func() { <-g.decompressing }()
	summary, err := recordbatch.Check(batch, g.maxBatch)
	if call.unpacked -= summary.UnpackedSize; err != nil && !errors.Is(err, recordbatch.ErrCorrupt) {
		call.unpacked -= g.maxBatch // it may have decompressed that much
	}
	return summary, err
}

// finished reports whether it can be answered without waiting. It is false for nil.
func (call *produceCall) finished() bool {
	return call != nil && len(call.done) == call.inFlight && call.answerAt.IsZero()
}

// await collects the outcomes of the batches in flight. Those that miss the deadline keep an unknown outcome.
//
// Kafka starts a request's timeout once its predecessor is answered. So the wait for predecessors does not count, as long as they succeed.
func (call *produceCall) await(submitted time.Time) {
	var timeout <-chan time.Time
	for ; call.inFlight > 0; call.inFlight-- {
		if len(call.done) == 0 && timeout == nil {
			timeout = time.After(call.timeout - min(time.Since(submitted), time.Since(call.c.lastCommit)))
		}
		select {
		case b := <-call.done:
			if b.err = b.outcome.Err; b.err == nil && timeout != nil {
				call.c.lastCommit = time.Now()
			}
		case <-timeout:
			return
		case <-call.c.ctx.Done():
			return
		}
	}
}

// complete fills in the response. It returns the first error of a batch, other than a lack of space, which new metadata cannot help.
func (call *produceCall) complete() (first error) {
	for i := range call.batches {
		b := &call.batches[i]
		b.noteResult()
		call.checkGrantRefusal(b)
		b.out.ErrorCode, b.out.ErrorMessage = describeError(b.err)
		if b.err == nil {
			b.out.BaseOffset, b.out.LogStartOffset = int64(b.outcome.Sent.BaseOffset), b.partition.LogStart()
			if b.partition.Topic.ReadOnly() && b.outcome.Timestamp != 0 { // the mirror's source has set the time
				b.out.LogAppendTime = int64(b.outcome.Timestamp / 1000)
			}
			continue
		}
		if invalid, ok := errors.AsType[*recordbatch.RecordError](b.err); ok {
			b.out.ErrorRecords = []recordError{{RelativeOffset: invalid.Index, ErrorMessage: b.out.ErrorMessage}}
		}
		if first == nil && !errors.Is(b.err, wire.ErrCannotAppendMessage) {
			first = fmt.Errorf("produce to partition %d of %.249s: %w", b.producer.partition, b.producer.topic, b.err)
		}
		b.out.BaseOffset, b.out.LogAppendTime = -1, -1
		if b.out.ErrorCode == codeNotLeaderOrFollower {
			call.addHint(b)
		}
	}
	return first
}

// addHint names the leader, so that the producer need not wait for new metadata.
func (call *produceCall) addHint(b *producedBatch) {
	node, epoch, ok := call.c.otherLeader(b.partition)
	if !ok {
		return
	}
	b.out.CurrentLeader.LeaderID, b.out.CurrentLeader.LeaderEpoch = node.ID, epoch
	if !slices.ContainsFunc(call.resp.Brokers, func(n kmsg.ProduceResponseBroker) bool { return n.NodeID == node.ID }) {
		call.resp.Brokers = append(call.resp.Brokers,
			kmsg.ProduceResponseBroker{NodeID: node.ID, Host: node.Host, Port: node.Port, Rack: nullIfEmpty(node.Rack)})
	}
}
