package gateway

import (
	"errors"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

// AdmitAddress applies the quotas of the client's address; see [broker.Conn.AdmitAddress].
func (c *conn) AdmitAddress() error { return c.client.AdmitAddress() }

// awaitRequestQuota charges a request other than a login. Those that set a connection up or keep it alive are exempt, and a send is
// charged in its queue.
func (c *conn) awaitRequestQuota(h *Header, code wire.Code, size int) error {
	switch code {
	case wire.CodeSendMessages, wire.CodePing, wire.CodeLogoutUser, wire.CodeCapabilities, wire.CodeTicket, wire.CodeAttachConsumerSession,
		v012.CodeCancelDeferredRequest:
		return nil
	}
	return c.client.AwaitRequestQuota(h.Operation, h.Request, size)
}

// exceedsConnections reports whether a login has failed because of its user's connections_max.
func exceedsConnections(err error) bool {
	exceeded, ok := errors.AsType[*broker.QuotaError](err)
	return ok && exceeded.OfConnection()
}
