package http

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"path"
	"strconv"
	"strings"
	"sync"
)

// The console is a page of plain files, which asks the routes of this package for all that it shows. Below app.js, its scripts are
// in three layers, each of which imports only itself and those after it: pages, widgets (views and dialogs), and lib.
//
//go:embed console
var consoleFiles embed.FS

// consoleKinds are the types of its files by their ending.
var consoleKinds = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// consoleFile is ready to be sent.
type consoleFile struct {
	kind, tag     string
	plain, packed []byte
}

// withPreloads lists all modules in the page. A browser would otherwise need a round trip for each level of imports.
func withPreloads(page []byte) []byte {
	modules, _ := fs.Glob(consoleFiles, "console/*/*.js") // the pattern is valid
	var links []byte
	for _, name := range modules {
		links = fmt.Appendf(links, "<link rel=\"modulepreload\" href=%q>\n", strings.TrimPrefix(name, "console/"))
	}
	return bytes.Replace(page, []byte("<!-- preloads -->"), bytes.TrimSpace(links), 1)
}

// readConsole compresses the files on first use.
var readConsole = sync.OnceValues(func() (map[string]*consoleFile, error) {
	files := map[string]*consoleFile{}
	err := fs.WalkDir(consoleFiles, "console", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := consoleFiles.ReadFile(name)
		if err != nil {
			return err
		}
		if name == "console/index.html" {
			b = withPreloads(b)
		}
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is a known one
		_, _ = z.Write(b)                                          // into memory
		_ = z.Close()
		sum := sha256.Sum256(b)
		files[strings.TrimPrefix(name, "console/")] = &consoleFile{
			kind: consoleKinds[path.Ext(name)], tag: `"` + base64.RawURLEncoding.EncodeToString(sum[:12]) + `"`, plain: b, packed: packed.Bytes(),
		}
		return nil
	})
	return files, err
})

// routeConsole adds the page. All addresses in it are relative, so that it works behind a proxy that puts a path before them.
func (g *Gateway) routeConsole() {
	to := func(place string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", place)
			w.WriteHeader(http.StatusFound)
		}
	}
	g.routes.HandleFunc("GET /{$}", to("ui/"))
	g.routes.HandleFunc("GET /ui", to("ui/"))
	g.routes.HandleFunc("GET /ui/{file...}", g.serveConsole)
}

func (g *Gateway) serveConsole(w http.ResponseWriter, r *http.Request) {
	files, err := readConsole()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	name := r.PathValue("file")
	if name == "" {
		name = "index.html"
	}
	f := files[name]
	if f == nil {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Security-Policy", g.consolePolicy(r))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-cache") // another release has other files under the same names
	h.Set("ETag", f.tag)
	h.Set("Vary", "Accept-Encoding")
	if r.Header.Get("If-None-Match") == f.tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body := f.plain
	if acceptsGzip(r) {
		h.Set("Content-Encoding", "gzip")
		body = f.packed
	}
	write(w, http.StatusOK, f.kind, body)
}

// consolePolicy lets the page load what is here, and ask the other nodes when this one ends. No text becomes markup in it.
func (g *Gateway) consolePolicy(r *http.Request) string {
	policy := "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'"
	if g.cfg.Roster != nil {
		client, _ := netip.ParseAddrPort(r.RemoteAddr)
		roster := g.cfg.Roster(client.Addr().Unmap())
		for i := range roster.Nodes {
			if n := &roster.Nodes[i]; n.HTTP != 0 && n.Name != g.cfg.NodeName && plainHost(n.IP) {
				policy += " " + g.scheme() + "://" + net.JoinHostPort(n.IP, strconv.Itoa(int(n.HTTP)))
			}
		}
	}
	return policy + "; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
}

// plainHost reports whether a policy can name a host: it knows no addresses of IPv6.
func plainHost(host string) bool {
	return host != "" && strings.Trim(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-") == ""
}

func (g *Gateway) scheme() string {
	if g.cfg.TLS != nil {
		return "https"
	}
	return "http"
}
