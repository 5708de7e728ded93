// Package httpclient creates the clients for outgoing HTTP requests, so that all follow redirects by the same rule.
package httpclient

import "net/http"

// maxRequests limits a request and the redirects that it follows.
const maxRequests = 10

// Redirects says where a redirect may lead.
type Redirects int

const (
	// NoRedirects is for a URL that is trusted only as it was configured.
	NoRedirects Redirects = iota
	// SameOrigin allows the same scheme, host and port. It is for a secret that only one server may see.
	SameOrigin
	// SamePath allows another server, but not another path, which may be another object.
	SamePath
	// AnyURL allows any target. The standard library withholds the Authorization header from another domain.
	AnyURL
)

// New returns a client that follows a redirect only if allowed permits its target, and never:
//
//   - with another method, because a change that has become a GET would be reported as done;
//   - from TLS to plain text, if the request has credentials or a body.
//
// The caller gets the response of a redirect that is not followed. A nil transport is [http.DefaultTransport].
func New(transport http.RoundTripper, allowed Redirects) *http.Client {
	return &http.Client{Transport: transport, CheckRedirect: allowed.check}
}

func (r Redirects) check(next *http.Request, via []*http.Request) error {
	first := via[0]
	leavesTLS := via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https"
	confidential := next.Header.Get("Authorization") != "" || first.ContentLength != 0
	if !r.allows(first, next) || next.Method != first.Method || leavesTLS && confidential || len(via) >= maxRequests {
		return http.ErrUseLastResponse
	}
	return nil
}

func (r Redirects) allows(first, next *http.Request) bool {
	switch r {
	case SameOrigin:
		return next.URL.Scheme == first.URL.Scheme && next.URL.Host == first.URL.Host
	case SamePath:
		return next.URL.EscapedPath() == first.URL.EscapedPath()
	default:
		return r == AnyURL
	}
}
