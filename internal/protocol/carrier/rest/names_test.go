package rest

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestRedirectsThatChangeTheRequestAreNotFollowed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status int
		to     string
		want   error
	}{
		"same request":   {http.StatusTemporaryRedirect, "/streams/s/topics/t?again", nil},
		"another path":   {http.StatusTemporaryRedirect, "/streams/s?again", wire.ErrHttpResponseError},
		"another method": {http.StatusMovedPermanently, "/streams/s/topics/t?again", wire.ErrHttpResponseError},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.RawQuery == "" {
					http.Redirect(w, r, c.to, c.status)
				}
			}))
			defer server.Close()
			s := newSpeaker(url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, server.Client().Transport)
			if _, err := s.do(t.Context(), remove("/streams/s/topics/t")); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
