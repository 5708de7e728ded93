package httpclient

import (
	"net/url"

	"github.com/whippetmq/whippet/internal/base/dial"
)

// Protected reports whether requests to a URL may carry secrets: it uses HTTPS, or HTTP on the loopback interface, and has no credentials.
func Protected(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && dial.LoopbackHost(u.Hostname())
}
