package gateway

import (
	"strconv"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// change012 submits a change of the metadata. Without an error its outcome goes to r.
func (c *conn) change012(h *Header, body []byte, r *Reply) error {
	q, err := decodeChange012(h, body)
	if err != nil {
		return c.invalid(wire.StatusOf(err))
	}
	if q, ok := q.(*wire.CreateTopic); ok {
		r.stream = q.Stream
	}
	return c.client.Change(q, h.Request, h.RequestChecksum, r)
}

// decodeChange012 decodes a change of the metadata and checks its options against the catalog.
func decodeChange012(h *Header, body []byte) (wire.Request, error) {
	if h.Operation == v012.OpUpdateResource {
		q, err := v012.DecodeUpdateResource(body)
		if err != nil {
			return nil, err
		}
		readBareExpiry(q.Set)
		return metadata.NewUpdate(&q)
	}
	q, _ := wire.NewRequest(h.command())
	if err := q.Decode(body); err != nil {
		return nil, err
	}
	switch q := q.(type) {
	case *wire.CreateTopic:
		readBareExpiry(q.Options)
		return q, metadata.CheckCreateOptions(wire.ScopeTopic, q.Options)
	case *wire.CreateStream:
		return q, metadata.CheckCreateOptions(wire.ScopeStream, q.Options)
	case *wire.CreateUser:
		return q, metadata.CheckCreateOptions(wire.ScopeUser, q.Options)
	}
	return q, nil
}

// readBareExpiry converts an expiry that is text without a unit to microseconds, the form in which protocol 0.12 reports it. That happens
// before the log, so that older nodes apply the same entry.
func readBareExpiry(options wire.Options) {
	for i, o := range options {
		if o.Key != wire.OptMessageExpiry || o.Value.Kind != wire.KindString {
			continue
		}
		if micros, err := strconv.ParseUint(string(o.Value.Data), 10, 64); err == nil {
			options[i].Value = wire.Uint64Value(micros)
		}
	}
}
