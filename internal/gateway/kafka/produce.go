package kafka

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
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

	timeout    time.Duration
	silent     bool      // acks is 0
	started    time.Time // when its first batch was submitted
	sent       time.Time // by its client; an estimate
	waitsUntil time.Time // set when a batch first has to wait for its partition
	answerAt   time.Time // the response must not leave earlier

	forwarded   bool           // a batch goes to the source of a mirror
	transaction *requestGrants // nil unless the request has a transactional id
}

// producedBatch is the batch for one partition.
type producedBatch struct {
	sequenced             // producer.id is negative if it has none
	plain     unsequenced // used in that case

	call        *produceCall
	out         *kmsg.ProduceResponseTopicPartition
	partition   broker.KafkaPartition
	submitted   bool // it was passed to its local replica
	cachedGrant bool // its grant is from the connection's cache

	err     error         // ErrTransientNotCommitted while it is in flight
	outcome store.Outcome // may be read once the batch has come through call.done
}

func (b *producedBatch) idempotent() bool { return b.producer.id >= 0 }

// Done implements store.Answer. It may run on a shard, so it must not block, even if await has given up: done has capacity for every batch.
func (b *producedBatch) Done(o store.Outcome) {
	b.outcome = o
	b.call.done <- b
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

// producedPartition finds and authorizes a partition of a request.
func producedPartition(access *broker.Access, version int16, t *kmsg.ProduceRequestTopic, id int32) (broker.KafkaPartition, error) {
	if version < produceByIDSince {
		return access.Partition(t.Topic, id, metadata.ActionSend)
	}
	found, err := topicByID(access, t.TopicID)
	if err != nil {
		return broker.KafkaPartition{}, err
	}
	cat := access.Catalog
	p, err := access.Partition(found.Kafka.Name, id, metadata.ActionSend)
	if access.Catalog != cat { // see fetchedPartition
		return producedPartition(access, version, t, id)
	}
	return p, err
}

// submit validates a batch and passes it to its partition. After an error the batch was not appended, and Done is not called. Otherwise
// Done is called once, possibly before submit returns.
func (b *producedBatch) submit(access *broker.Access, req *kmsg.ProduceRequest, t *kmsg.ProduceRequestTopic, records []byte) error {
	batch, rest, err := recordbatch.Parse(records)
	switch {
	case err != nil:
		return err
	case len(rest) > 0:
		return fmt.Errorf("%w: a partition takes one batch per request", recordbatch.ErrInvalid)
	case req.Acks < -1 || req.Acks > 1:
		return errorf(codeInvalidRequiredAcks, "acks must be -1, 0 or 1")
	case req.TransactionID == nil && batch.Transactional():
		return errorf(codeTransactionalIDUnauthorized, "a transactional batch needs a request with a transactional id")
	case req.TransactionID != nil && b.call.transaction.refusal != nil:
		return b.call.transaction.refusal
	}
	b.producer.id, b.sequence = batch.ProducerID(), batch.BaseSequence()
	b.plain = unsequenced{topic: t.Topic, fingerprint: batch.CRC(), silent: b.call.silent}
	b.call.c.unsequenced = !b.idempotent()
	var follows bool
	if b.idempotent() { // also if the batch fails below
		order := b.call.c.produceOrder.lock()
		follows = order.arrive(b.call.started, b.producer)
		b.oldest = order.resumes(b.producer, b.sequence)
		b.call.c.produceOrder.unlock()
	}
	if b.partition, err = producedPartition(access, req.Version, t, b.producer.partition); err != nil {
		return err
	}
	if err := checkProducerID(access, b.producer.id); err != nil {
		return err
	}
	how := store.Submit{Resumes: b.oldest, Naming: store.NamingOf(access.Catalog, b.partition.Topic, batch), Burst: &b.call.c.burst.batches}
	how.Follows = follows
	how.MayRestart = b.partition.Topic.OffsetsRestarted() != 0
	if batch.Transactional() {
		// In version 2 of KIP-890 each transaction begins at sequence number 0. One that began later would commit without its first
		// records, which is intended only after a purge.
		how.Resumes = b.oldest && (req.Version < produceAddsSince || b.partition.Topic.Purged != 0)
		b.transactional = int32(batch.Count())
		if how.Grant, b.cachedGrant, err = b.call.transaction.find(b.partition, batch); err != nil {
			return err
		}
	}
	topic := b.partition.Topic
	if err := topic.Check(metadata.AppendRecords); err != nil && !topic.ReadOnly() { // a mirror may forward the batch to its source
		return asPolicyViolation(err)
	}
	if limit := topicconfig.BatchLimit(topic, b.call.c.g.maxBatch); len(batch) > limit {
		return errorf(codeMessageTooLarge, "the batch has %d bytes, and max.message.bytes or the node's limit is %d", len(batch), limit)
	}
	unpacked := b.call.unpacked
	summary, err := b.call.check(batch)
	if err == nil {
		err = recordbatch.CheckFraming(batch, summary)
	}
	if err == nil && topicconfig.UsesAppendTime(topic) && !topic.ReadOnly() {
		b.out.LogAppendTime = access.Now().UnixMilli()
		batch.SetAppendTime(b.out.LogAppendTime)
		b.call.unpacked = unpacked // the batch counts once
		summary, err = b.call.check(batch)
	}
	if err != nil {
		return err
	}
	if summary.Keyless > 0 && access.Catalog.Compacts(topic) {
		b.reportKeyless(batch)
		return fmt.Errorf("%w: the topic is compacted, and %d of %d records have no key", recordbatch.ErrInvalid, summary.Keyless, batch.Count())
	}
	if topic.ReadOnly() {
		b.call.forwarded = true
		return b.partition.Forward(batch, how, b)
	}
	if err := b.checkTimestamps(access, batch, summary); err != nil {
		return err
	}
	return b.appendLocally(batch, summary, how)
}

// appendLocally is the part of submit that can wait for memory, disk space or the partition's queue.
func (b *producedBatch) appendLocally(batch recordbatch.Batch, summary recordbatch.Summary, how store.Submit) error {
	c, received := b.call.c, len(batch)
	batch, code := b.partition.Compress(batch)
	if code != 0 {
		b.WaitFailed()
		return code
	}
	record := c.body.record(batch, cap(b.call.batches) == 1)
	c.burst.useful = b.partition.Unreplicated()
	how.Waiter = b
	if !b.idempotent() && !b.call.silent {
		how.Barrier = &c.produceOrder.barrier
	}
	err := b.partition.Produce(record, summary, received, how, b)
	b.submitted = err == nil
	return err
}

// reportKeyless names the records without a key. The Java client gives only those the error, and the others a general one.
func (b *producedBatch) reportKeyless(batch recordbatch.Batch) {
	call, g := b.call, b.call.c.g
	if call.named == maxRecordErrors {
		return
	}
	g.decompressing <- struct{}{} // holders only compute, so the wait is short
	defer func() { <-g.decompressing }()
	message := new("the topic is compacted, and the record has no key")
	for _, index := range recordbatch.KeylessRecords(batch, g.maxBatch, maxRecordErrors-call.named) {
		b.out.ErrorRecords = append(b.out.ErrorRecords, recordError{RelativeOffset: index, ErrorMessage: message})
		call.named++
	}
}

type recordError = kmsg.ProduceResponseTopicPartitionErrorRecord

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
