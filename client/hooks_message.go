package client

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// HookMessageSend surrounds the send of each message by a [Producer], [Client.Send] or a [Tx].
type HookMessageSend interface {
	// OnMessageSend is called on the sender's goroutine, with its context. m is a shallow copy that the hook may change, for example with
	// [Message.SetHeader]. done, unless nil, is called once with the result that the program gets. In a transaction, that has no position.
	OnMessageSend(ctx context.Context, stream, topic string, m *Message) (done func(Confirmation, error))
}

// HookMessageDelivery surrounds the processing of each message by a handler of [Queue.Work] or a loop over [Consumer.Messages].
type HookMessageDelivery interface {
	// OnMessageDelivery is called on the goroutine that processes m. It returns ctx or a context derived from it, which becomes the
	// handler's context and [Received.Context]. done, unless nil, is called once: with the handler's result, the cause given to
	// [Consumer.Retry], or an error if the processing ended by a panic or by leaving the loop.
	OnMessageDelivery(ctx context.Context, stream, topic string, m Received) (_ context.Context, done func(error))
}

var (
	errInterrupted    = errors.New("the processing was interrupted")
	errRetryRequested = errors.New("retry requested")
)

// onMessageSend returns the message to send. It takes a copy so that the caller's stays off the heap.
func (h *hooks) onMessageSend(ctx context.Context, stream, topic wire.Identifier, m Message) (Message, func(Confirmation, error)) {
	m.Headers = slices.Clip(m.Headers) // an append must not write to the caller's array
	var ends []func(Confirmation, error)
	for _, v := range h.messageSend {
		if done := v.OnMessageSend(ctx, stream.String(), topic.String(), &m); done != nil {
			ends = append(ends, done)
		}
	}
	return m, func(conf Confirmation, err error) {
		for _, done := range slices.Backward(ends) {
			done(conf, err)
		}
	}
}

// onBatchSend is onMessageSend for messages with one outcome and consecutive offsets.
func (h *hooks) onBatchSend(ctx context.Context, stream, topic wire.Identifier, msgs []Message) ([]Message, func(Confirmation, error)) {
	changed, ends := make([]Message, len(msgs)), make([]func(Confirmation, error), len(msgs))
	for i, m := range msgs {
		changed[i], ends[i] = h.onMessageSend(ctx, stream, topic, m)
	}
	return changed, func(conf Confirmation, err error) {
		for _, done := range ends {
			if done(conf, err); conf.Known {
				conf.Offset++
			}
		}
	}
}

// aroundDelivery calls process between the hooks, which replace the context of m.
func (h *hooks) aroundDelivery(stream, topic wire.Identifier, m *Received, process func() error) error {
	if len(h.delivery) == 0 {
		return process()
	}
	err := errInterrupted
	var ends []func(error)
	defer func() {
		for _, done := range slices.Backward(ends) {
			done(err)
		}
	}()
	for _, v := range h.delivery {
		var done func(error)
		if m.ctx, done = v.OnMessageDelivery(m.ctx, stream.String(), topic.String(), *m); done != nil {
			ends = append(ends, done)
		}
	}
	err = process()
	return err
}
