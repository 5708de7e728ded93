package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// writeWait is how long a client waits for a partition; what it sent may be stored later.
const writeWait = 10 * time.Second

// produceBody reads the messages.
func (c *call) produceBody() (b apijson.Produce) {
	c.body(&b)
	if c.err == nil && (b.Partitioning == nil || b.Messages == nil) {
		c.refuse(&unreadable{http.StatusUnprocessableEntity, "the fields `partitioning` and `messages` are required"})
	}
	return b
}

// wireMessages converts messages, and returns the size of their batch.
func wireMessages(list []*apijson.Message, at time.Time) (messages []wire.Message, size int, err error) {
	now := uint64(at.UnixMicro())
	messages, size = make([]wire.Message, len(list)), wire.BatchHeaderSize
	for i, m := range list {
		if m == nil {
			return nil, 0, &unreadable{http.StatusUnprocessableEntity, "a message is null"}
		}
		if err := m.StoreKey(); errors.Is(err, wire.ErrInvalidKeyValueLength) {
			return nil, 0, err
		} else if err != nil {
			return nil, 0, &unreadable{http.StatusUnprocessableEntity, err.Error()}
		}
		messages[i] = m.Wire()
		messages[i].OriginTimestamp = now
		size += wire.MessageSize(&messages[i])
	}
	return messages, size, nil
}

// batch encodes the messages into pooled memory, which the log may keep.
func batch(list []*apijson.Message, at time.Time) (wire.Batch, *gateway.Buffer, error) {
	messages, size, err := wireMessages(list, at)
	if err != nil {
		return nil, nil, err
	}
	memory := gateway.GetBuffer(size)
	b, err := wire.BuildBatch(memory.B[:0], messages)
	if err != nil {
		memory.Release()
		return nil, nil, err
	}
	return b, memory, nil
}

func partitioning(p *apijson.Partitioning) (wire.Partitioning, error) {
	to, err := p.Wire()
	if _, known := errors.AsType[wire.ErrorCode](err); err != nil && !known {
		err = &unreadable{http.StatusUnprocessableEntity, err.Error()}
	}
	return to, err
}

func produce(c *call) error {
	wait := true
	switch ack := c.values.Get("ack"); {
	case ack == "none":
		wait = false
	case ack != "replicated" && c.values.Has("ack"):
		return &unreadable{http.StatusBadRequest, fmt.Sprintf("ack must be replicated or none, got %q", ack)}
	}
	q := wire.SendMessages{Stream: c.stream(), Topic: c.topic()}
	body := c.produceBody()
	if c.err != nil {
		return c.err
	}
	var err error
	if q.Partitioning, err = partitioning(body.Partitioning); err != nil {
		return err
	}
	if body.Context != nil && q.Partitioning.Kind != wire.PartitioningPartitionID {
		return &unreadable{http.StatusUnprocessableEntity, "`context` requires partitioning by `partition_id`"}
	}
	if err := c.applyPartitioner(&q, &body); err != nil {
		return err
	}
	var memory *gateway.Buffer
	if q.Batch, memory, err = batch(body.Messages, c.g.cfg.Broker.Now()); err != nil {
		return err
	}
	done := make(answer, 1)
	if err := c.within(body.Context, func(b *broker.Conn) error { return b.Send(&q, memory, 0, done) }); err != nil {
		memory.Release()
		return err
	}
	if !wait {
		if err := c.detach(&q, done); err != nil {
			return err
		}
		c.w.Header().Set("Iggy-Durability", "none")
		return c.empty(http.StatusAccepted)
	}
	o, err := done.wait(errProduceTimeout)
	if err != nil {
		return err
	}
	c.w.Header().Set("Iggy-Durability", c.durabilityOf(o.Sent))
	b, err := json.Marshal(apijson.ConfirmationsOf(&wire.SendConfirmations{Confirmations: []wire.SendConfirmation{o.Sent}}))
	if err != nil {
		return err
	}
	return c.raw(http.StatusCreated, b)
}

// durabilityOf returns the header Iggy-Durability of an acknowledged send.
func (c *call) durabilityOf(sent wire.SendConfirmation) string {
	cat := c.g.cfg.Broker.KafkaCatalog()
	if _, t := cat.Topic(wire.ID(sent.StreamID), wire.ID(sent.TopicID)); t != nil && cat.DurabilityOf(t) == wire.DurabilityPersisted {
		return wire.DurabilityPersisted.String()
	}
	return "replicated-memory"
}

// wait returns the outcome, or late if it does not arrive in time.
func (a answer) wait(late error) (broker.Outcome, error) {
	timer := time.NewTimer(writeWait)
	defer timer.Stop()
	select {
	case o := <-a:
		return o, o.Err
	case <-timer.C:
		return broker.Outcome{}, late
	}
}

// pollQuery reads the parameters that all polls have.
func (c *call) pollQuery() *wire.PollMessages {
	q := &wire.PollMessages{
		Consumer: c.pollingConsumer(), Stream: c.stream(), Topic: c.topic(),
		Partition: wire.SomePartition(uint32(c.query("partition_id", 32, 0))),
		Strategy:  wire.PollingStrategy{Kind: wire.StrategyOffset, Value: c.query("value", 64, 0)}, Count: uint32(c.query("count", 32, 10)),
	}
	if c.values.Has("kind") {
		if q.Strategy.Kind = apijson.ParseStrategy(c.values.Get("kind")); q.Strategy.Kind == 0 {
			c.badRequest("kind must be offset, timestamp, first, last or next, got %q", c.values.Get("kind"))
		}
	}
	if err := units.CheckMicros(q.Strategy.Value); err != nil && q.Strategy.Kind == wire.StrategyTimestamp {
		c.warn("value: " + err.Error()) // Iggy's clients may pass any number
	}
	switch v := c.values.Get("auto_commit"); {
	case v == "true":
		q.AutoCommit = true
	case v != "false" && c.values.Has("auto_commit"):
		c.badRequest("auto_commit must be true or false, got %q", v)
	}
	return q
}

// readMessages is within for a poll. It waits for the object store without holding the Conn, which other requests share.
func (c *call) readMessages(at *apijson.Context, poll func(*broker.Conn) error) error {
	return c.g.cfg.Broker.AwaitLoads(c.r.Context(), func() error { return c.within(at, poll) })
}

func poll(c *call) error {
	q, at := c.pollQuery(), c.contextQuery()
	if c.err != nil {
		return c.err
	}
	var out broker.Polled
	var later bool
	done := make(answer, 1)
	err := c.readMessages(at, func(b *broker.Conn) (err error) {
		later, err = b.Poll(q, &out, done)
		return err
	})
	if err == nil && later {
		err = (<-done).Err
	}
	defer out.Release()
	switch {
	case errors.Is(err, wire.ErrStreamIdNotFound), errors.Is(err, wire.ErrTopicIdNotFound):
		return errAbsent
	case err != nil:
		return err
	}
	return c.polled(out.PartitionID, out.CurrentOffset, out.Count, out.AppendRecords(nil), out.Context)
}

// write has a consumer's offset written.
func (c *call) write(q wire.Request, at *apijson.Context) error {
	if err := c.storeWithin(q, at); err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

func (c *call) store(q wire.Request) error { return c.storeWithin(q, nil) }

func (c *call) storeWithin(q wire.Request, at *apijson.Context) error {
	if c.err != nil {
		return c.err
	}
	done := make(answer, 1)
	if err := c.within(at, func(b *broker.Conn) error { return b.Change(q, 0, wire.U128{}, done) }); err != nil {
		return err
	}
	_, err := done.wait(errOffsetTimeout)
	return err
}

// consumerID is a number or a name.
type consumerID string

// UnmarshalJSON implements json.Unmarshaler.
func (id *consumerID) UnmarshalJSON(b []byte) error {
	if n, err := strconv.ParseUint(string(b), 10, 32); err == nil {
		*id = consumerID(strconv.FormatUint(n, 10))
		return nil
	}
	return json.Unmarshal(b, (*string)(id))
}

func storeOffset(c *call) error {
	var b struct {
		Consumer  consumerID `json:"consumer_id"`
		Kind      string     `json:"consumer_kind"`
		Partition *uint32    `json:"partition_id"`
		Offset    uint64
		Context   *apijson.Context
	}
	b.Consumer = defaultConsumer
	c.body(&b, "offset")
	q := &wire.StoreConsumerOffset{Stream: c.stream(), Topic: c.topic(), Offset: b.Offset, Ack: wire.AckQuorum}
	if c.err == nil {
		q.Consumer = c.ofKind(c.consumer(string(b.Consumer)), b.Kind)
	}
	if b.Partition == nil {
		c.refuse(wire.ErrInvalidIdentifier)
	} else {
		q.Partition = wire.SomePartition(*b.Partition)
	}
	return c.write(q, b.Context)
}

func deleteOffset(c *call) error {
	return c.write(&wire.DeleteConsumerOffset{
		Consumer: c.ofKind(c.consumer(c.r.PathValue("consumer_id")), c.values.Get("consumer_kind")), Stream: c.stream(), Topic: c.topic(),
		Partition: wire.SomePartition(uint32(c.query("partition_id", 32))), Ack: wire.AckQuorum,
	}, nil)
}
