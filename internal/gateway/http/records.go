package http

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/keyhash"
	"github.com/whippetmq/whippet/wire"
)

// recordBody is a record to produce.
type recordBody struct {
	Key     []byte        `json:"key"`
	Value   requiredBytes `json:"value"`
	Headers []struct {
		Name  *string `json:"name"`
		Value []byte  `json:"value"`
	} `json:"headers"`
	Partition   *uint32 `json:"partition_id"`
	Partitioner string  `json:"partitioner"`
}

// requiredBytes tells null from an absent field, so that a misspelled name does not produce a tombstone.
type requiredBytes struct {
	data    []byte
	present bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *requiredBytes) UnmarshalJSON(b []byte) error {
	r.present = true
	return json.Unmarshal(b, &r.data)
}

// message validates the body and encodes the record.
func (b *recordBody) message() (m wire.Message, err error) {
	switch {
	case !b.Value.present:
		return m, errors.New("missing field `value`; null makes a tombstone")
	case b.Partition != nil && b.Partitioner != "":
		return m, errors.New("`partition_id` and `partitioner` are mutually exclusive")
	case b.Partitioner != "" && b.Partitioner != keyhash.Auto && !keyhash.Hash(b.Partitioner).Valid():
		return m, fmt.Errorf("`partitioner` must be auto, %s, got %q", keyhash.Choices, b.Partitioner)
	}
	var headers []kafkarecord.Header
	for _, h := range b.Headers {
		if h.Name == nil {
			return m, errors.New("a header lacks the field `name`")
		}
		headers = append(headers, kafkarecord.Header{Name: []byte(*h.Name), Value: h.Value})
	}
	m.Payload, m.HeadersBytes = kafkarecord.Encode(b.Key, b.Value.data, headers)
	return m, nil
}

// produceRecord stores one record as Kafka's consumers are to see it.
func produceRecord(c *call) error {
	q := wire.SendMessages{Stream: c.stream(), Topic: c.topic(), Partitioning: wire.Balanced()}
	var body recordBody
	if c.body(&body); c.err != nil {
		return c.err
	}
	m, err := body.message()
	if err != nil {
		return &unreadable{http.StatusUnprocessableEntity, err.Error()}
	}
	var warning string
	if body.Partition != nil {
		q.Partitioning = wire.PartitionID(*body.Partition)
	} else if body.Key != nil {
		if warning, err = c.partitionRecord(&q, &body); err != nil {
			return err
		}
	}

	o, err := c.sendBatch(&q, m)
	if err != nil {
		return err
	}
	reply, err := json.Marshal(struct {
		Partition uint32 `json:"partition_id"`
		Offset    uint64 `json:"offset"`
		Warning   string `json:"warning,omitempty"`
	}{o.Sent.PartitionID, o.Sent.BaseOffset, warning})
	if err != nil {
		return err
	}
	return c.raw(http.StatusCreated, reply)
}

func sizeOfMessages(messages []wire.Message) (size int) {
	for i := range messages {
		size += wire.MessageSize(&messages[i])
	}
	return size
}

// sendBatch sends messages, and waits for their acknowledgement. A message without a timestamp gets the current time.
func (c *call) sendBatch(q *wire.SendMessages, messages ...wire.Message) (_ broker.Outcome, err error) {
	now := uint64(c.g.cfg.Broker.Now().UnixMicro())
	for i := range messages {
		messages[i].OriginTimestamp = cmp.Or(messages[i].OriginTimestamp, now)
	}
	memory := gateway.GetBuffer(wire.BatchHeaderSize + sizeOfMessages(messages))
	done := make(answer, 1)
	q.Batch, err = wire.BuildBatch(memory.B[:0], messages)
	if err == nil {
		err = c.within(nil, func(b *broker.Conn) error { return b.Send(q, memory, 0, done) })
	}
	if err != nil {
		memory.Release()
		return broker.Outcome{}, err
	}
	return done.wait(errProduceTimeout)
}

// partitionRecord sets the partition of a record with a key. The warning says if that is a guess.
func (c *call) partitionRecord(q *wire.SendMessages, body *recordBody) (warning string, err error) {
	reply, err := c.get(&wire.GetTopic{Stream: q.Stream, Topic: q.Topic})
	if errors.Is(err, wire.ErrUnauthorized) {
		return "", &problem{http.StatusForbidden, "unauthorized",
			"choosing the partition of a key requires the permission to read the topic; without it, set `partition_id`"}
	}
	if err != nil {
		return "", err
	}
	topic := reply.(*wire.TopicDetails)
	if topic.PartitionsCount < 2 {
		return "", nil
	}
	if hash := keyhash.Hash(body.Partitioner); hash.Valid() {
		q.Partitioning = wire.PartitionID(hash.Partition(body.Key, topic.PartitionsCount))
		return "", nil
	}

	sample, unread := c.sampleKeys(q, topic)
	if unread != nil && !sample.HasKafkaKeys() {
		return "", unknownPartition(fmt.Errorf("its keys cannot be read: %w", unread))
	}
	detected := sample.Detect(topic.PartitionsCount, keyhash.Fallback(c.g.cfg.Broker.IsKafkaStream(q.Stream)))
	partition, err := detected.Partition(body.Key, body.Value.data == nil)
	if err != nil {
		return "", unknownPartition(err)
	}
	q.Partitioning = wire.PartitionID(partition)
	return detected.Warning(), nil
}
