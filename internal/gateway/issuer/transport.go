package issuer

import (
	"context"
	"net"
	"net/http"

	"github.com/whippetmq/whippet/internal/base/dial"
)

// Dialer connects to "host:port". A simulated machine has one; nil means the real network.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Transport returns a transport for requests to issuers. It keeps no idle connections, so it needs no Close.
func (d Dialer) Transport() *http.Transport {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial.Context, ForceAttemptHTTP2: true, DisableKeepAlives: true}
	if d != nil {
		t.Proxy = nil
		t.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return d(ctx, address) }
	}
	return t
}

// UseDialer makes the verifier fetch keys through d. It must precede all other calls.
func (v *Verifier) UseDialer(d Dialer) {
	for _, set := range v.keySets {
		set.client.Transport = d.Transport()
	}
}
