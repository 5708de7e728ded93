package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/wire"
)

// deadLetter is where messages go that failed too often.
type deadLetter struct {
	stream, topic wire.Identifier
	attempts      int // 0 = they never do
}

// checkDeadLetter fails if the dead-letter topic is known to be missing. Other errors do not count: the server may be
// unavailable for now, or the user may be allowed to send to the topic but not to read its details.
func (k *Consumer) checkDeadLetter(ctx context.Context) error {
	d := k.cfg.dead
	if d.attempts == 0 {
		return nil
	}
	if _, err := find(ctx, k.c, &wire.GetTopic{Stream: d.stream, Topic: d.topic}, new(wire.TopicDetails)); errors.Is(err, ErrNotFound) {
		return fmt.Errorf("dead-letter topic %s of stream %s: %w", d.topic, d.stream, err)
	}
	return nil
}

// sendDeadLetter sends a message to the dead-letter topic, in the most complete form that fits.
func (k *Consumer) sendDeadLetter(ctx context.Context, m *Received, attempts int, cause error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout+time.Duration(len(m.Payload)>>20)*time.Second)
	defer cancel()
	for _, form := range deadLetterForms(m, k.provenance(m, attempts, cause)) {
		s := newSendCall(k.c)
		if err = s.add(&form); err == nil {
			_, err = s.submit(ctx, k.cfg.dead.stream, k.cfg.dead.topic, wire.Balanced())
		}
		if !breaksSizeLimit(err) {
			break
		}
	}
	return err
}

// provenance returns the headers that say where a dead letter came from, and why.
func (k *Consumer) provenance(m *Received, attempts int, cause error) wire.Headers {
	why := ""
	if cause != nil {
		why = cause.Error()
	}
	origin := deadletter.Origin{Stream: k.stream.String(), Topic: k.topic.String(), Partition: m.Partition, Offset: m.Offset}
	if info := k.c.topics.entry(topicKey{k.stream, k.topic}).info.Load(); info != nil {
		stream, streamKnown := info.stream.Number()
		if topic, known := info.topic.Number(); known && streamKnown {
			origin.TopicID, origin.Partitions = deadletter.TopicID{Stream: stream, Topic: topic, CreatedAt: info.created}, info.partitions
		}
	}
	return origin.Headers(uint32(attempts), why)
}

// deadLetterForms returns the forms of a dead letter in the order of preference: the message with its provenance, if its headers can be
// extended; the message unchanged; the provenance alone.
func deadLetterForms(m *Received, provenance wire.Headers) []wire.Message {
	form := func(payload []byte, headers wire.Headers) wire.Message {
		return wire.Message{ID: m.ID, OriginTimestamp: cmp.Or(m.OriginTimestamp, nowMicros()), Payload: payload, Headers: headers}
	}
	var forms []wire.Message
	if headers, err := m.Headers(); err == nil && headers.Validate() == nil {
		headers = slices.DeleteFunc(headers, func(h wire.KeyValue) bool { // from an earlier dead-lettering
			_, replaced := provenance.Get(string(h.Key.Data))
			return replaced && h.Key.Kind == wire.KindString
		})
		forms = append(forms, form(m.Payload, append(headers, provenance...)))
	}
	unchanged := form(m.Payload, nil)
	unchanged.HeadersBytes, unchanged.Opaque = m.HeadersBytes, true
	return append(forms, unchanged, form([]byte("payload omitted"), slices.Concat(provenance, deadletter.Reference(&m.MessageView))))
}

// breaksSizeLimit reports whether a send was refused, by the client or the server, for the size of a message.
func breaksSizeLimit(err error) bool {
	return !errors.Is(err, ErrOutcomeUnknown) && slices.ContainsFunc([]error{
		ErrMessageTooLarge, wire.ErrTooBigMessagePayload, wire.ErrTooBigUserHeaders,
	}, func(limit error) bool { return errors.Is(err, limit) })
}
