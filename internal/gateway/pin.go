package gateway

import "github.com/whippetmq/whippet/wire"

// servePinned is serve011 for a request whose body is followed by pins.
func (c *conn) servePinned(h *Header, body *Buffer, r *Reply) (later bool, err error) {
	end := int64(len(body.Bytes())) - int64(h.PinsSize)
	switch {
	case !c.client.Bound():
		return false, unbound(h)
	case end < 0, is012(c.version), h.Operation == wire.OpSendMessages:
		return false, c.invalid(wire.ErrInvalidCommand)
	}
	pins := wire.Pins(body.B[end:])
	body.B = body.B[:end]
	err = c.client.Pinned(pins, func() (err error) {
		later, err = c.serve011(h, body, r)
		return err
	})
	return later, err
}
