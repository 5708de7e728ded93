package gateway

import (
	"errors"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// serve012 is serve011 for a connection of protocol 0.12. There the stamp of a request is an id, so it is not compared with the body.
func (c *conn) serve012(h *Header, body *Buffer, r *Reply) (later bool, err error) {
	later, err = c.dispatch012(h, body, r)
	// The client takes an eviction for a lost link, and reports an unknown outcome. After this status it logs in again and repeats a read.
	if ended, ok := errors.AsType[*metadata.EvictionError](err); ok && ended.Reason == wire.EvictNoSession {
		err = status(wire.ErrUnauthenticated)
	}
	if c.sdk.staleClient && wire.StatusOf(err) == wire.ErrUnauthenticated {
		err = status(wire.ErrStaleClient)
	}
	return later, err
}

func (c *conn) dispatch012(h *Header, body *Buffer, r *Reply) (later bool, err error) {
	if !c.client.Bound() {
		return false, unbound(h)
	}
	if h.Code != wire.CodePing && h.Code != v012.CodeCancelDeferredRequest { // neither reads the metadata
		if err := c.client.Routes.Expect(h.Context); err != nil {
			return false, status(wire.StatusOf(err))
		}
	}
	b := body.Bytes()
	switch code := h.command(); {
	case v012.Retired(code):
		return false, c.invalid(wire.ErrInvalidCommand)
	case h.Operation == wire.OpNonReplicated:
		return c.read012(h, b, r)
	case h.Operation == wire.OpLogout:
		c.sdk = sdkRule{} // the client knows why this session ends
		return false, c.logout(h, r)
	case h.Operation == wire.OpSendMessages:
		err = c.send012(h, body, r)
	case h.Operation.Partition():
		err = c.writeOffset012(h, b, r)
	default:
		err = c.change012(h, b, r)
	}
	return err == nil, err
}

// read012 serves a NonReplicated request.
func (c *conn) read012(h *Header, body []byte, r *Reply) (later bool, err error) {
	switch h.Code {
	case wire.CodePing:
		c.client.CheckLinks()
		floor, err := c.client.Routes.Ping(h.Context.MetadataPosition)
		r.tellFloor(floor)
		return false, err
	case wire.CodePollMessages, v012.CodePollMessagesDeferred, v012.CodeFetchMessages:
		if v012.External(body) { // such a group only stores offsets
			return false, c.invalid(wire.ErrFeatureUnavailable)
		}
		return c.poll012(h, body, r)
	case v012.CodeCancelDeferredRequest:
		return false, c.cancel012(h, r)
	case v012.CodeGetPartitionRoute:
		return false, c.route012(body, r)
	case wire.CodeGetConsumerOffset:
		return false, c.readOffset012(body, r)
	case v012.CodeGetMetadataChanges, v012.CodeUpdateResource: // not offered; a replicated command that came as a read
		return false, c.invalid(wire.ErrFeatureUnavailable)
	}
	if v012.Paged(c.version, h.Code) {
		return false, c.page012(h.Code, body, r)
	}
	q, err := c.decodeRead(h.Code, body)
	if err != nil {
		return false, err
	}
	r.rememberStream(q)
	return false, c.getWith(q, r, func(payload wire.Reply, err error) {
		if q, ok := q.(*wire.DescribeOptions); ok && err == nil {
			r.frame = v012.AppendOptionCatalog(r.frame, c.f.Broker.Options().Catalog(q.Scope))
		} else if payload != nil {
			r.appendPayload012(payload)
		}
	})
}

// route012 tells the client where to send the requests for a partition.
func (c *conn) route012(body []byte, r *Reply) error {
	q, err := v012.DecodeGetRoute(body)
	if err != nil {
		return c.invalid(wire.ErrInvalidCommand)
	}
	route, err := c.client.Routes.Lookup(q, func(route command.Route, err error) {
		r.frame = v012.AppendRoute(r.frame, route) // an error discards it
		r.tellFloor(c.client.Routes.Floor())
		r.sendDetached(err)
	})
	if err == nil {
		r.frame = v012.AppendRoute(r.frame, route)
		r.tellFloor(c.client.Routes.Floor())
	}
	return err
}
