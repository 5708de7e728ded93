package cli

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/wire"
)

// origin is where a dead letter came from.
type origin struct {
	deadletter.Origin

	named topicArgs // its topic, as it was called then
}

// originOf reads the headers of a dead letter. It returns false if they are missing or malformed.
func originOf(h wire.Headers) (o origin, ok bool) {
	o.Origin, ok = deadletter.OriginOf(h)
	return o, ok && errors.Join(o.named.Stream.parse(o.Stream), o.named.Topic.parse(o.Topic)) == nil
}

// source returns the topic that a dead letter came from, under its present name. If that is gone or unknown, it returns the topic that has
// the name in the headers.
func (r *replayer) source(from origin) (destination, error) {
	d, known := r.sources[from.TopicID]
	if !known && from.TopicID.CreatedAt != 0 {
		var err error
		if d, err = r.findSource(from); err != nil {
			return d, failed(err, "get topic %s", from.named.path())
		}
		r.sources[from.TopicID] = d
	}
	if d.details == nil {
		return r.lookUp(from.named)
	}
	return d, nil
}

// findSource returns the topic with the origin's id, or the zero value.
func (r *replayer) findSource(from origin) (none destination, _ error) {
	id := from.TopicID
	if d, err := r.lookUp(from.named); err == nil && d.details.ID == id.Topic && d.details.CreatedAt == id.CreatedAt {
		return d, nil
	}
	details, err := r.conn.Topic(r.inv.ctx, client.ID(id.Stream), client.ID(id.Topic))
	switch {
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrUnauthorized): // the ids may belong to another tenant by now
		return none, nil
	case err != nil || details.CreatedAt != id.CreatedAt:
		return none, err
	}
	stream := ident{Identifier: wire.ID(id.Stream), text: fmt.Sprint(id.Stream)}
	if s, err := r.conn.Stream(r.inv.ctx, stream.name()); err == nil { // the user may be allowed only the topic
		stream = ident{Identifier: wire.Name(s.Name), text: s.Name}
	}
	return destination{topicArgs{streamArg{stream}, ident{Identifier: wire.Name(details.Name), text: details.Name}}, details}, nil
}

// warnOfSuccessor says so if a dead letter returns to another topic of the same name.
func (r *replayer) warnOfSuccessor(letter client.Received, from origin, to destination) {
	if created := from.TopicID.CreatedAt; created != to.details.CreatedAt && (created != 0 || to.details.CreatedAt > letter.Timestamp) {
		r.warnOnce("some dead letters come from an earlier topic with the name %s, and go to the present one; "+
			"to choose another, pass --to-topic", to.path())
	}
}

// fetchOriginal reads the message of a dead letter that has no copy of it.
func (r *replayer) fetchOriginal(letter client.Received, from origin) (client.Message, error) {
	source, err := r.source(from)
	if err != nil {
		return client.Message{}, err
	}
	polled, err := r.conn.Poll(r.inv.ctx, client.PollRequest{
		Stream: source.Stream.name(), Topic: source.Topic.name(), Partition: from.Partition, Strategy: wire.FromOffset(from.Offset), Count: 1,
	})
	if err != nil {
		return client.Message{}, fmt.Errorf("read the original message from %s: %w", source.path(), err)
	}
	for m := range polled.Messages() {
		if from.RefersTo(&letter.MessageView, &m.MessageView) {
			return client.Message{ID: m.ID, OriginTimestamp: m.OriginTimestamp, Payload: m.Payload, HeadersBytes: m.HeadersBytes}, nil
		}
	}
	return client.Message{}, fmt.Errorf("the dead letter has no payload, and the original message is no longer in %s", source.path())
}
