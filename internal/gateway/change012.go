package gateway

import (
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/wire"
)

// change012 submits a change of the metadata. Without an error its outcome goes to r.
func (c *conn) change012(h *Header, body []byte, r *Reply) error {
	if h.Operation == v012.OpUpdateResource {
		if _, err := v012.DecodeUpdateResource(body); err != nil {
			return c.invalid(wire.StatusOf(err))
		}
		return c.invalid(wire.ErrFeatureUnavailable)
	}
	q, _ := wire.NewRequest(h.command())
	if err := q.Decode(body); err != nil {
		return c.invalid(wire.StatusOf(err))
	}
	return c.client.Change(q, h.Request, h.RequestChecksum, r)
}
