package issuer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/config"
)

// Dialer connects to "host:port". A simulated machine has one; nil means the real network.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Transport returns a transport for requests to issuers. It keeps no idle connections, so it needs no Close. Without roots, it
// trusts the system's CAs.
func (d Dialer) Transport(roots *x509.CertPool) *http.Transport {
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial.Context, ForceAttemptHTTP2: true, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}
	if d != nil {
		t.Proxy = nil
		t.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return d(ctx, address) }
	}
	return t
}

// UseDialer makes the verifier fetch keys through d. It must precede all other calls.
func (v *Verifier) UseDialer(d Dialer) {
	for _, set := range v.keySets {
		set.client.Transport = d.Transport(set.roots)
	}
}

// RootsOf returns the CAs of a configured entry, or nil for the system's.
func (v *Verifier) RootsOf(entry config.TrustedIssuer) *x509.CertPool {
	return v.keySetOf(&entry).roots
}

// IsUntrusted reports whether a request has failed because no known CA has signed the server's certificate.
func IsUntrusted(err error) bool { return errors.As(err, new(x509.UnknownAuthorityError)) }

func loadRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	return textfile.Authorities(file)
}
