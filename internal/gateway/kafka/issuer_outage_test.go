package kafka_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/server"
)

// Clients take a failed authentication as final, but reconnect after a disconnect.
func TestBearerLoginIsRetriableWhileTheIssuerIsDown(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	t.Cleanup(issuer.Close)
	c := start(t, requireLogin, func(c *server.Config) {
		c.HTTP.JWT.TrustedIssuers = []config.TrustedIssuer{{Issuer: "https://sso.test", JWKSURL: issuer.URL, Audience: "a", Username: "alice"}}
	}).dial()
	claims := jwt.MapClaims{"iss": "https://sso.test", "aud": "a", "exp": time.Now().Add(time.Hour).Unix()}
	token := must(jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))))
	call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	c.send(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("n,,\x01auth=Bearer " + token + "\x01\x01")})
	c.wantClosed()
}
