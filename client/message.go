package client

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Message is a message to send.
type Message struct {
	// ID identifies the message. If it is zero, the client generates one. Servers do not interpret it.
	ID wire.U128
	// Payload has at most 64,000,000 bytes. It may be empty, but nil is refused: to delete a key, send a [Tombstone].
	Payload []byte
	// Headers are the user headers, at most 100,000 bytes when encoded. HeadersBytes is the encoded form, which is used if Headers is
	// empty.
	Headers      wire.Headers
	HeadersBytes []byte
	// Key chooses the partition in a [Producer]. It has up to 255 bytes, and is stored in the headers kafka.key and kafka.v.
	// [Received.Key] returns it, and Kafka consumers see it as the record's key unless the client encrypts its messages.
	Key []byte
	// OriginTimestamp is the producer's time in microseconds since 1970; 0 = now.
	OriginTimestamp uint64
	// Opaque sends HeadersBytes without validating them, to copy a message that another client has encrypted. A client with an encryption
	// key ignores it.
	Opaque bool
	// DeliverAt sets the header [wire.HeaderDeliverAt], unless it is zero. A queue with [QueueConfig.AllowDelays] delivers the message no
	// earlier, and other consumers ignore it. A client with an encryption key refuses it, because the server could not read the header.
	DeliverAt time.Time
}

// toWire returns a message in the form that the client encodes, before its encryption.
func (c *Client) toWire(m *Message) (wire.Message, error) {
	wm, err := c.withDeliveryTime(m)
	if err == nil {
		err = storeKey(&wm, m.Key)
	}
	return wm, err
}

func (c *Client) withDeliveryTime(m *Message) (wire.Message, error) {
	if m.DeliverAt.IsZero() {
		return m.wire(), nil
	}
	if c.sealer != nil {
		return wire.Message{}, fmt.Errorf("DeliverAt cannot be combined with client-side encryption, which hides headers from the server: %w",
			wire.ErrInvalidHeaderValue)
	}
	scheduled := *m
	err := scheduled.SetHeader(wire.HeaderDeliverAt, m.DeliverAt.UTC().Format(time.RFC3339Nano))
	return scheduled.wire(), err
}

func (m *Message) wire() wire.Message {
	return wire.Message{
		ID: m.ID, OriginTimestamp: m.OriginTimestamp, Payload: m.Payload, Headers: m.Headers, HeadersBytes: m.HeadersBytes, Opaque: m.Opaque,
	}
}

// Confirmation reports where a message, or the first message of a batch, was appended.
type Confirmation struct {
	Stream, Topic, Partition uint32 // numeric ids
	Offset                   uint64
	// Known is true if the fields above are set. A server may acknowledge a send without a position, as Apache Iggy does for a duplicate.
	Known bool
	// Duplicate is true if an earlier attempt had already been applied, and the server discarded this one.
	Duplicate bool
}

// confirmationOf reads a send reply. A reply that cannot be read is still a
// success: the write is committed.
func confirmationOf(payload []byte) Confirmation {
	var buf [1]wire.SendConfirmation
	s := wire.SendConfirmations{Confirmations: buf[:0]}
	if s.Decode(payload) != nil || len(s.Confirmations) == 0 {
		return Confirmation{}
	}
	f := s.Confirmations[0]
	return Confirmation{Stream: f.StreamID, Topic: f.TopicID, Partition: f.PartitionID, Offset: f.BaseOffset, Known: true}
}

// Received is a polled message.
//
// Payload and HeadersBytes point into the poll reply. Unless the consumer reuses its buffers ([WithViews]), they stay valid as long as they
// are referenced. A single message then keeps the whole reply in memory; see [Received.Clone].
type Received struct {
	wire.MessageView
	Partition uint32
	// CurrentOffset is the offset of the partition's last committed message at the time of the reply.
	CurrentOffset uint64

	born   incarnation // of the partition that a Consumer read it from
	tenure tenure      // of a member of a group, in which it did
	run    *run        // of a consumer with CommitManually
	ctx    context.Context
}

// Context returns the context of [Consumer.Messages] or of the queue's handler, as extended by any [HookMessageDelivery]. For a message
// from another source it returns the background context.
func (r Received) Context() context.Context {
	if r.ctx == nil {
		return context.Background()
	}
	return r.ctx
}

// Clone returns a copy of the message that does not point into the reply.
func (r Received) Clone() Received {
	r.Payload = bytes.Clone(r.Payload)
	r.HeadersBytes = bytes.Clone(r.HeadersBytes)
	return r
}

// PollRequest requests messages from one partition.
type PollRequest struct {
	Stream, Topic string
	Partition     uint32
	// Consumer identifies the polling consumer. The zero value is the standalone consumer 0.
	Consumer wire.Consumer
	// Strategy is where to start. The zero value is FromNext.
	Strategy wire.PollingStrategy
	// Count is the maximum number of messages to return; 0 = 1000.
	Count uint32
	// AutoCommit commits the offset of the last returned message. Such a poll is never retried once it has been sent; a lost reply is
	// reported as ErrAutoCommitLost.
	AutoCommit bool
}

// defaultPollCount is how many messages a poll asks for.
const defaultPollCount = 1000

// Polled is the reply to a poll.
type Polled struct {
	wire.PolledMessages
	buf *buffer
}

// Messages iterates over the messages, which point into the reply.
func (p *Polled) Messages() iter.Seq[Received] {
	return func(yield func(Received) bool) {
		for m := range p.PolledMessages.Messages() {
			if !yield(Received{MessageView: m, Partition: p.PartitionID, CurrentOffset: p.CurrentOffset}) {
				return
			}
		}
	}
}

// Release returns the reply's memory for reuse. The reply and its messages must not be used afterwards. Calling it is optional.
func (p *Polled) Release() {
	if p.buf != nil {
		p.buf.release()
		p.buf, p.Records = nil, nil
	}
}

// Poll reads messages of a partition.
func (c *Client) Poll(ctx context.Context, r PollRequest) (*Polled, error) {
	req := wire.PollMessages{
		Consumer: r.Consumer, Stream: ident(r.Stream), Topic: ident(r.Topic), Partition: wire.SomePartition(r.Partition),
		Strategy: r.Strategy, Count: r.Count, AutoCommit: r.AutoCommit,
	}
	if req.Consumer.Kind == 0 {
		req.Consumer = wire.SingleConsumer(wire.ID(0))
	}
	if req.Strategy.Kind == 0 {
		req.Strategy = wire.FromNext()
	}
	if req.Count == 0 {
		req.Count = defaultPollCount
	}
	p := new(Polled)
	if _, err := c.poll(ctx, &req, pollMode{views: true}, p); err != nil {
		return nil, err
	}
	return p, nil
}

// Send appends messages to one partition in one request, and waits for the acknowledgement. Balanced partitioning moves to the next
// partition with each request; a key maps to its XXH32 hash modulo the number of partitions. The confirmation refers to the first message,
// and the others have the following offsets.
//
// An error that matches ErrNotAdmitted, or any server error, means that nothing was appended. ErrOutcomeUnknown means that the messages may
// have been appended.
func (c *Client) Send(ctx context.Context, stream, topic string, p wire.Partitioning, msgs ...Message) (Confirmation, error) {
	if len(c.h.messageSend) == 0 {
		return c.send(ctx, ident(stream), ident(topic), p, msgs)
	}
	msgs, done := c.h.onBatchSend(ctx, ident(stream), ident(topic), msgs)
	conf, err := c.send(ctx, ident(stream), ident(topic), p, msgs)
	done(conf, err)
	return conf, err
}

func nowMicros() uint64 { return uint64(time.Now().UnixMicro()) }
