package httpclient

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

// redirector redirects a number of requests, and then answers 200. It opens no connection.
type redirector struct {
	status, left int
	to           string
}

func (r *redirector) RoundTrip(*http.Request) (*http.Response, error) {
	if r.left == 0 {
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	}
	r.left--
	return &http.Response{StatusCode: r.status, Header: http.Header{"Location": {r.to}}, Body: http.NoBody}, nil
}

func TestRedirects(t *testing.T) {
	for _, tt := range []struct {
		name, method, body, login string
		server                    redirector
		followedBy                []Redirects
	}{
		{"same URL", "POST", "data", "secret", redirector{307, 1, "/a?again"}, []Redirects{SameOrigin, SamePath, AnyURL}},
		{"another path", "GET", "", "secret", redirector{302, 1, "/b"}, []Redirects{SameOrigin, AnyURL}},
		{"another port", "POST", "data", "secret", redirector{308, 1, "https://one.test:1/a"}, []Redirects{SamePath, AnyURL}},
		{"another server and path", "GET", "", "", redirector{301, 1, "https://two.test/b"}, []Redirects{AnyURL}},
		{"plain text", "GET", "", "", redirector{307, 1, "http://one.test/a"}, []Redirects{SamePath, AnyURL}},
		{"plain text with a login", "GET", "", "secret", redirector{307, 1, "http://one.test/a"}, nil},
		{"plain text with a body", "POST", "data", "", redirector{307, 1, "http://two.test/a"}, nil},
		{"a change that becomes a GET", "DELETE", "", "", redirector{302, 1, "/a"}, nil},
		{"a loop", "GET", "", "", redirector{307, 10, "/a"}, nil},
	} {
		for _, allowed := range []Redirects{NoRedirects, SameOrigin, SamePath, AnyURL} {
			req, err := http.NewRequestWithContext(t.Context(), tt.method, "https://one.test/a", strings.NewReader(tt.body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", tt.login)
			resp, err := New(new(tt.server), allowed).Do(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if followed := resp.StatusCode == http.StatusOK; followed != slices.Contains(tt.followedBy, allowed) {
				t.Errorf("%s with rule %d: status %d", tt.name, allowed, resp.StatusCode)
			}
		}
	}
}
