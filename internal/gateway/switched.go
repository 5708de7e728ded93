package gateway

import "github.com/whippetmq/whippet/wire"

// admitSwitched checks a request of a connection that a Kafka listener has accepted.
func (c *conn) admitSwitched(h *Header, body []byte) error {
	end := int64(len(body)) - int64(h.PinsSize)
	if end < 0 {
		return status(wire.ErrInvalidCommand)
	}
	if err := c.client.AdmitSwitched(h.command(), body[:end]); err != nil {
		return status(wire.StatusOf(err))
	}
	return nil
}
