package http_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/server"
)

// fetch asks as a browser would, without following redirects.
func fetch(t *testing.T, url string, header ...string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "GET", url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	tr := &http.Transport{DisableCompression: true}
	defer tr.CloseIdleConnections()
	resp, err := tr.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(b)
}

func TestConsoleIsOffered(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	without := start(t)
	for _, path := range []string{"/", "/ui", "/ui/", "/ui/app.js"} {
		if resp, body := fetch(t, without.url+path); resp.StatusCode != 404 || !strings.Contains(body, "http.web_ui = true") {
			t.Errorf("%s without http.web_ui: %d", path, resp.StatusCode)
		}
	}
	with := start(t, func(c *server.Config) { c.HTTP.WebUI = true })
	for _, path := range []string{"/", "/ui"} {
		if resp, _ := fetch(t, with.url+path); resp.StatusCode != 302 || resp.Header.Get("Location") != "ui/" {
			t.Errorf("%s: %d to %q", path, resp.StatusCode, resp.Header.Get("Location"))
		}
	}
	resp, body := fetch(t, with.url+"/ui/")
	if policy := resp.Header.Get("Content-Security-Policy"); resp.StatusCode != 200 || !strings.Contains(body, "<title>Whippet") ||
		!strings.HasPrefix(policy, "default-src 'none'; script-src 'self'; ") || strings.Contains(policy, "unsafe") {
		t.Errorf("%d %v %s", resp.StatusCode, resp.Header, body)
	}
	if again, body := fetch(t, with.url+"/ui/", "If-None-Match", resp.Header.Get("ETag")); again.StatusCode != 304 || body != "" {
		t.Errorf("again: %d %q", again.StatusCode, body)
	}
	packed, small := fetch(t, with.url+"/ui/style.css", "Accept-Encoding", "gzip")
	if _, body := fetch(t, with.url+"/ui/style.css"); packed.Header.Get("Content-Encoding") != "gzip" || len(small) > len(body)/2 {
		t.Errorf("%v: %d bytes of %d", packed.Header, len(small), len(body))
	}
	if resp, _ := fetch(t, with.url+"/ui/../routes.go"); resp.StatusCode == 200 {
		t.Error("a file beside the page is served")
	}
}
