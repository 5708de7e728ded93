package connect

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTokenRequestReachesNoOtherServer(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another server got the request, with the login %q", r.Header.Get("Authorization"))
	}))
	defer other.Close()
	for _, status := range []int{http.StatusFound, http.StatusTemporaryRedirect} {
		endpoint := httptest.NewServer(http.RedirectHandler(other.URL, status))
		_, err := tokenIssuer{url: endpoint.URL, clientID: "app", secret: "secret"}.fetchToken(t.Context())
		if endpoint.Close(); err == nil || !strings.Contains(err.Error(), "final URL") {
			t.Errorf("status %d: got %v", status, err)
		}
	}
}

func TestTokenRequestFollowsARedirectWithinItsServer(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/old", http.RedirectHandler("/token", http.StatusPermanentRedirect))
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"access_token":"t"}`)) })
	endpoint := httptest.NewServer(mux)
	defer endpoint.Close()
	if got, err := (tokenIssuer{url: endpoint.URL + "/old"}).fetchToken(t.Context()); err != nil || got.Token != "t" {
		t.Errorf("got %+v, %v", got, err)
	}
}
