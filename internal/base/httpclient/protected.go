package httpclient

import (
	"net/netip"
	"net/url"
	"strings"
)

// Protected reports whether requests to a URL may carry secrets: it uses HTTPS, or HTTP on the loopback interface, and has no credentials.
func Protected(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname()) // a name gives the zero address
	loopback := ip.IsLoopback() || strings.EqualFold(u.Hostname(), "localhost")
	return u.Scheme == "https" || u.Scheme == "http" && loopback
}
