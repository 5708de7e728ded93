package broker

import (
	"cmp"
	"context"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Limits that the reply to command 9000 announces.
const (
	maxInFlight   = 16
	rememberedIDs = 64
)

// Extended reports whether the client has asked for the server's capabilities, as only Whippet's client does.
func (c *Conn) Extended() bool { return c.extended.Load() }

func capabilities(_ context.Context, a *Access, m *wire.Capabilities) (wire.Reply, error) {
	c := a.c
	c.extended.Store(true)
	if m.Flags&wire.WantRoutingLink != 0 {
		c.routing.Store(true)
	}
	if m.Flags&wire.WantCompressed != 0 {
		c.decompresses.Store(true)
	}
	c.pipelined = c.pipelined || m.Flags&wire.WantFence != 0
	flags := wire.CanFence | wire.CanRouteBySendRight | wire.CanTicket | wire.CanAwait | wire.CanIdentify
	if c.peer.Switched != nil {
		flags &^= wire.CanTicket
	}
	if c.forwarding() {
		flags |= wire.CanForward
	}
	flags |= wire.CanCompress
	if c.remembersChanges(a.bound) {
		flags |= wire.CanReplay
	}
	return &wire.CapabilitiesReply{
		Version: wire.ExtensionVersion, Flags: flags,
		MaxInFlight: maxInFlight, RememberedIDs: rememberedIDs, MaxFrame: uint32(cmp.Or(c.peer.MaxFrame, c.b.cfg.MaxFrame)),
		ClusterID: c.b.cfg.ClusterID, NodeName: c.b.cfg.Peers.Name(c.b.cfg.Peers.Self()),
	}, nil
}

// remembersChanges reports whether a session has the request numbers of earlier metadata changes. It inherits them if its predecessor was
// not logged out, as after the failure of a node. A node that has not applied the login soon enough cannot tell.
func (c *Conn) remembersChanges(bound *binding) bool {
	const loginWait = 100 * time.Millisecond
	s, _ := c.b.cfg.Metadata.Session(bound.client)
	if s.Watermark > 0 && s.ID < bound.session {
		ctx, cancel := context.WithTimeout(c.ctx, loginWait)
		defer cancel()
		c.b.cfg.Store.AwaitMetadata(ctx, bound.session)
		s, _ = c.b.cfg.Metadata.Session(bound.client)
	}
	return s.Watermark > 0 && s.ID == bound.session
}
