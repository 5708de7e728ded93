package registryclient

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/whippetmq/whippet/internal/base/httpclient"
	"github.com/whippetmq/whippet/internal/config"
)

// NewLocal returns a client whose requests a handler in this process serves.
func NewLocal(handler http.Handler, timeout time.Duration) *Client {
	return &Client{
		cfg: config.SchemaRegistry{Timeout: timeout}, urls: []*url.URL{{Scheme: "http", Host: "local.invalid"}},
		http: httpclient.New(localTransport{handler}, httpclient.SameOrigin),
	}
}

type localTransport struct{ handler http.Handler }

func (t localTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	w := &localResponse{status: http.StatusOK, header: http.Header{}}
	t.handler.ServeHTTP(w, request)
	return &http.Response{Request: request, StatusCode: w.status, Header: w.header, Body: io.NopCloser(w)}, nil
}

type localResponse struct {
	bytes.Buffer

	status int
	header http.Header
}

func (w *localResponse) Header() http.Header    { return w.header }
func (w *localResponse) WriteHeader(status int) { w.status = status }
