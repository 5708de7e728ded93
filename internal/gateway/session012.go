package gateway

import (
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/wire"
)

// login012 starts a session that other connections can bind to.
func (c *conn) login012(_ *Header, body []byte, r *Reply) error {
	_, body, err := v012.SplitLogin(body)
	if err != nil {
		return evict(wire.EvictMalformedLogin)
	}
	return c.login(body, r, func(*wire.LoginRegister, *wire.LoginRegisterWithPat) (*wire.LoginReply, error) {
		return nil, status(wire.ErrFeatureUnavailable)
	})
}

// bind012 attaches the connection to an existing session.
func (c *conn) bind012(h *Header, body []byte, _ *Reply) error {
	q, err := v012.DecodeBind(body)
	if err != nil || q.Client != h.Client {
		return status(wire.ErrInvalidCommand)
	}
	return status(wire.ErrFeatureUnavailable)
}
