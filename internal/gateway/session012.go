package gateway

import (
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// login012 starts a session that other connections can bind to.
func (c *conn) login012(h *Header, body []byte, r *Reply) error {
	secret, body, err := v012.SplitLogin(body)
	if err != nil {
		return evict(wire.EvictMalformedLogin)
	}
	return c.login(body, r, func(pw *wire.LoginRegister, token *wire.LoginRegisterWithPat) (*wire.LoginReply, error) {
		return c.client.LoginLeased(h.Client, secret, pw, token)
	})
}

// bind012 attaches the connection to an existing session.
func (c *conn) bind012(h *Header, body []byte, r *Reply) error {
	q, err := v012.DecodeBind(body)
	if err != nil || q.Client != h.Client {
		return status(wire.ErrInvalidCommand)
	}
	reply, err := c.client.Bind(q)
	if err != nil {
		return &metadata.StatusError{Code: wire.StatusOf(err), Cause: err}
	}
	reply.ProtocolVersion = r.version
	r.frame = reply.Append(r.frame) // unlike the reply to a login, it has no result section
	return nil
}
