package http_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/server"
)

// Tokens of an issuer that is trusted act as the user that was configured for it; no others do, whoever signed them.
func TestTrustedIssuer(t *testing.T) {
	t.Parallel()
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	ecKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := ecKey.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	keys := []map[string]string{
		{"kty": "RSA", "kid": "r", "use": "sig", "n": text(rsaKey.N.Bytes()), "e": text(big.NewInt(int64(rsaKey.E)).Bytes())},
		{"kty": "EC", "kid": "e", "crv": "P-256", "x": text(point[1:33]), "y": text(point[33:])},
		{"kty": "EC", "kid": "damaged", "crv": "P-256", "x": "AAAA", "y": "AAAA"}, {"kty": "oct", "kid": "secret", "k": "AAAA"},
	}
	var looks atomic.Int32
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		looks.Add(1)
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": keys})
	}))
	t.Cleanup(issuer.Close)

	root := startAsRoot(t, func(c *server.Config) {
		c.HTTP.JWT.TrustedIssuers = []config.TrustedIssuer{{Issuer: "https://Login.example/a", JWKSURL: issuer.URL, Audience: "logs", UserID: 1}}
	})
	root.want(200, "POST /users", `{"username":"service","password":"secret","status":"active","permissions":{"global":{"read_streams":true},"streams":null}}`)

	sign := func(method jwt.SigningMethod, kid string, key crypto.PrivateKey, change map[string]any) *caller {
		t.Helper()
		claims := jwt.MapClaims{"iss": "https://login.EXAMPLE/a", "aud": "logs", "sub": "0", "exp": time.Now().Add(time.Minute).Unix()}
		for k, v := range change {
			claims[k] = v
		}
		token := jwt.NewWithClaims(method, claims)
		if kid != "" {
			token.Header["kid"] = kid
		}
		signed, err := token.SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return root.as(signed)
	}
	var all sync.WaitGroup
	for range 10 { // they need the keys at the same time
		all.Go(func() {
			if a := sign(jwt.SigningMethodRS256, "r", rsaKey, nil).do("GET /users/me", ""); a.status != 200 || a.at("username") != "service" {
				t.Errorf("%d %s", a.status, a.body)
			}
		})
	}
	all.Wait()
	good := sign(jwt.SigningMethodES256, "e", ecKey, map[string]any{"aud": []string{"other", "logs"}})
	good.want(200, "GET /streams", "")
	good.want(403, "POST /streams", `{"name":"s"}`) // the rights are those of the user, whatever the subject says
	good.refused(401, 78, "invalid_access_token", "POST /users/refresh-token", fmt.Sprintf(`{"token":%q}`, good.token))

	for name, c := range map[string]*caller{
		"another issuer":       sign(jwt.SigningMethodES256, "e", ecKey, map[string]any{"iss": "https://login.example/b"}),
		"another audience":     sign(jwt.SigningMethodES256, "e", ecKey, map[string]any{"aud": "iggy.apache.org"}),
		"expired":              sign(jwt.SigningMethodES256, "e", ecKey, map[string]any{"exp": time.Now().Add(-time.Minute).Unix()}),
		"without an end":       sign(jwt.SigningMethodES256, "e", ecKey, map[string]any{"exp": nil}),
		"a stranger, no id":    sign(jwt.SigningMethodES256, "", stranger, nil),
		"an unknown key":       sign(jwt.SigningMethodES256, "x", stranger, nil),
		"a stranger's key":     sign(jwt.SigningMethodES256, "e", stranger, nil),
		"a key of another use": sign(jwt.SigningMethodHS256, "r", rsaKey.N.Bytes(), nil),
		"as our own":           sign(jwt.SigningMethodRS256, "r", rsaKey, map[string]any{"iss": "iggy.apache.org", "aud": "iggy.apache.org"}),
	} {
		if a := c.do("GET /streams", ""); a.status != 401 {
			t.Errorf("%s: %d %s", name, a.status, a.body)
		}
	}
	if n := looks.Load(); n != 1 {
		t.Errorf("the issuer was asked for its keys %d times", n)
	}

	good.want(403, "POST /personal-access-tokens", `{"name":"laptop","expiry":0}`)
	root.want(204, "DELETE /users/service", "")
	root.want(200, "POST /users",
		`{"username":"operator","password":"secret","status":"active","permissions":{"global":{"read_streams":true}}}`)
	if a := good.do("GET /streams", ""); a.status != 401 && a.status != 403 { // 403 while its connection remembers the deleted user
		t.Errorf("a token in use acts as the next user with the id: %d", a.status)
	}
	sign(jwt.SigningMethodES256, "e", ecKey, nil).want(401, "GET /streams", "")
}
