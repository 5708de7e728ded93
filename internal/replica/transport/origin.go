package transport

import (
	"context"
	"net"
	"net/netip"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// A peer that is known by a name may return with another IP address, while the DNS still has the former one or none. Its own link shows
// where it is. That origin may also be a relay or a NAT, so it is used only if the name fails, and only for as long as it works.

// fallBackToOrigin dials the source of an authenticated link, unless the peer's name leads to it in time. It returns when ctx, that of the
// incoming link, ends.
func (p *peer) fallBackToOrigin(ctx context.Context, source net.Addr) {
	listed := p.listing.Load()
	host, port, _ := net.SplitHostPort(listed.Address) // a malformed one fails either way
	_, notAnIP := netip.ParseAddr(host)
	ip, _, _ := net.SplitHostPort(source.String())
	if host == "" || notAnIP == nil || !clock.Sleep(ctx, p.t.cfg.RedialMax+2*answerWait) || p.up() {
		return
	}
	p.origin.Store(&origin{address: net.JoinHostPort(ip, port), replaces: listed.Address})
	p.redial()
}

// origin is the address that is dialed while the peer is listed under another.
type origin struct{ address, replaces string }

func (p *peer) address() string {
	listed := p.listing.Load().Address
	o := p.origin.Load()
	if o != nil && o.replaces == listed {
		return o.address
	}
	return listed
}

// dialLinkOrForgetOrigin is dialLink that returns to the name at once if the origin does not lead to the peer directly.
func (p *peer) dialLinkOrForgetOrigin(ctx context.Context) ([]net.Conn, Hello, error) {
	tried := p.origin.Load()
	conns, hello, err := p.dialLink(ctx)
	if tried == nil || ctx.Err() != nil || err == nil && !p.relayed.Load() {
		return conns, hello, err
	}
	p.origin.CompareAndSwap(tried, nil)
	if err == nil {
		return conns, hello, nil
	}
	return p.dialLink(ctx)
}
