package http

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/socket"
)

// left reports whether the client has closed the connection, or has reset the HTTP/2 stream of a change that is still waiting. In the
// second case the broker may also refuse a concurrent change of the connection, which is safe to repeat.
func (c *client) left() bool { return c.abandoned.Load() > 0 || socket.PeerClosed(c.Conn) }

// watchClient makes the end of the request's context count for [client.left], until the returned function is called.
func (c *call) watchClient() (done func()) {
	abandoned := &c.client.abandoned
	stop := context.AfterFunc(c.r.Context(), func() { abandoned.Add(1) })
	return func() {
		if !stop() {
			abandoned.Add(-1)
		}
	}
}
