package rest

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

func TestErrorOfAProxyLeavesTheOutcomeUnknown(t *testing.T) {
	const ofProxy, ofNode = "upstream connection reset", `{"id":503,"code":"not_primary"}`
	for _, tt := range []struct {
		effect command.Effect
		body   string
		want   error
	}{
		{command.Once, ofProxy, wire.ErrTransientNotCommitted},
		{command.Deduplicated, ofProxy, wire.ErrTransientNotCommitted},
		{command.Read, ofProxy, wire.ErrTransientNotAccepted},
		{command.Once, ofNode, wire.ErrTransientNotAccepted},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, tt.body, http.StatusServiceUnavailable)
		}))
		s := newSpeaker(url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, server.Client().Transport)
		if _, err := s.do(t.Context(), exchange{method: http.MethodPost, path: "/", effect: tt.effect}); !errors.Is(err, tt.want) {
			t.Errorf("effect %d, %s: got %v, want %v", tt.effect, tt.body, err, tt.want)
		}
		server.Close()
	}
}

func TestProxyWithoutBackendIsNotAnAbsentObject(t *testing.T) {
	for failures, want := range map[int32]error{1: nil, 2: wire.ErrTransientNotAccepted} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) <= failures || r.URL.Path == "/unknown" {
				http.NotFound(w, r)
			}
		}))
		s := newSpeaker(url.URL{Scheme: "http", Host: server.Listener.Addr().String()}, server.Client().Transport)
		if _, err := s.do(t.Context(), exchange{method: http.MethodGet, path: "/streams/s"}); !errors.Is(err, want) {
			t.Errorf("%d failures: got %v, want %v", failures, err, want)
		}
		if _, err := s.do(t.Context(), exchange{method: http.MethodGet, path: "/unknown"}); !errors.Is(err, errAbsent) {
			t.Errorf("a route that the node lacks: %v", err)
		}
		server.Close()
	}
}
