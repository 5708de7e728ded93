package issuer

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

type object = map[string]any

// provider is an identity provider that is reached without a network, and the tokens of a node that trusts it.
type provider struct {
	t       *testing.T
	tokens  *Verifier
	keys    atomic.Pointer[[]object] // nil = it does not answer
	fetches atomic.Int32
}

func newProvider(t *testing.T, keys ...object) *provider {
	p := &provider{t: t}
	p.publish(keys...)
	var err error
	p.tokens, err = New(config.JWT{TrustedIssuers: []config.TrustedIssuer{
		{Issuer: "https://sso.test", JWKSURL: "https://sso.test/keys", Audience: "readers", UserID: 1},
		{Issuer: "https://sso.test", JWKSURL: "https://sso.test/keys", Audience: "writers", UserID: 2},
	}}, firstUsers{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	for _, set := range p.tokens.keySets {
		set.client.Transport = p
		running.Go(func() { set.refreshPeriodically(t.Context()) })
	}
	t.Cleanup(running.Wait)
	return p
}

func (p *provider) publish(keys ...object) { p.keys.Store(&keys) }

// RoundTrip implements http.RoundTripper.
func (p *provider) RoundTrip(q *http.Request) (*http.Response, error) {
	p.fetches.Add(1)
	keys := p.keys.Load()
	if keys == nil {
		<-q.Context().Done()
		return nil, q.Context().Err()
	}
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(object{"keys": *keys})
	return w.Result(), err
}

// user is the user whom a new token authenticates; 0 = it is refused.
func (p *provider) user(method jwt.SigningMethod, key crypto.PrivateKey, audience string, header object) uint32 {
	token := jwt.NewWithClaims(method, jwt.MapClaims{"iss": "https://sso.test", "aud": audience, "exp": time.Now().Add(time.Hour).Unix()})
	maps.Copy(token.Header, header)
	signed, err := token.SignedString(key)
	if err != nil {
		p.t.Error(err)
	}
	v, err := p.tokens.Verify(context.Background(), signed)
	if err != nil {
		return 0
	}
	if v.Recheck.After(time.Now().Add(keysLife)) {
		p.t.Errorf("a connection would accept the token until %v although its key may be withdrawn", v.Recheck)
	}
	return v.User
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// publicJWK adds the public half of a key to the fields of a JWK.
func publicJWK(key crypto.PrivateKey, fields object) object {
	text := base64.RawURLEncoding.EncodeToString
	switch key := key.(type) {
	case *rsa.PrivateKey:
		maps.Copy(fields, object{"kty": "RSA", "n": text(key.N.Bytes()), "e": "AQAB"})
	case *ecdsa.PrivateKey:
		point := must(key.PublicKey.Bytes())
		maps.Copy(fields, object{"kty": "EC", "crv": "P-256", "x": text(point[1:33]), "y": text(point[33:])})
	}
	return fields
}

func newECKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func TestIssuerKeySelection(t *testing.T) {
	t.Parallel()
	strong, weak, ec, cipher := must(rsa.GenerateKey(rand.Reader, 2048)), must(rsa.GenerateKey(rand.Reader, 1024)), newECKey(), newECKey()
	p := newProvider(t,
		object{"kty": "EC", "kid": "corrupt", "crv": "P-256", "x": "AAAA", "y": "AAAA"}, object{"kty": 7},
		publicJWK(strong, object{"kid": "rsa", "use": "sig", "alg": "RS256", "x5c": []string{"MIIC"}}),
		publicJWK(weak, object{"kid": "weak"}),
		publicJWK(ec, object{"key_ops": []string{"verify"}}),
		publicJWK(cipher, object{"kid": "use", "use": "enc"}),
		publicJWK(cipher, object{"kid": "ops", "key_ops": []string{"encrypt"}}))
	rs256, es256 := jwt.SigningMethodRS256, jwt.SigningMethodES256
	for name, tt := range map[string]struct{ got, want uint32 }{
		"first entry of the issuer":  {p.user(rs256, strong, "readers", object{"kid": "rsa"}), 1},
		"second entry of the issuer": {p.user(rs256, strong, "writers", object{"kid": "rsa"}), 2},
		"another audience":           {p.user(rs256, strong, "others", object{"kid": "rsa"}), 0},
		"no kid":                     {p.user(es256, ec, "readers", nil), 1},
		"no kid, unknown key":        {p.user(es256, newECKey(), "readers", nil), 0},
		"no kid, encryption key":     {p.user(es256, cipher, "readers", nil), 0},
		"critical header":            {p.user(rs256, strong, "readers", object{"kid": "rsa", "crit": []string{"x"}, "x": 1}), 0},
		"not the key's algorithm":    {p.user(jwt.SigningMethodPS256, strong, "readers", object{"kid": "rsa"}), 0},
		"RSA-1024":                   {p.user(rs256, weak, "readers", object{"kid": "weak"}), 0},
		"use is enc":                 {p.user(es256, cipher, "readers", object{"kid": "use"}), 0},
		"key_ops lacks verify":       {p.user(es256, cipher, "readers", object{"kid": "ops"}), 0},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: user %d, want %d", name, tt.got, tt.want)
		}
	}
}

func TestIssuerKeyRotation(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		first, second := newECKey(), newECKey()
		p := newProvider(t, publicJWK(first, object{"kid": "1"}))
		accepted := func(key *ecdsa.PrivateKey, header object) bool {
			return p.user(jwt.SigningMethodES256, key, "readers", header) == 1
		}
		if !accepted(first, object{"kid": "1"}) {
			t.Fatal("the first key is refused")
		}
		p.publish(publicJWK(first, object{"kid": "1"}), publicJWK(second, object{"kid": "2"}))
		if accepted(second, object{"kid": "2"}) || p.fetches.Load() != 1 {
			t.Errorf("%d fetches without a pause", p.fetches.Load())
		}
		time.Sleep(keysPause)
		if !accepted(second, nil) {
			t.Error("a new key is not fetched for a token without kid")
		}

		// While an unknown key waits for a provider that hangs, known keys do not.
		p.keys.Store(nil)
		time.Sleep(keysPause)
		var waiting sync.WaitGroup
		waiting.Go(func() { accepted(first, object{"kid": "unknown"}) })
		synctest.Wait()
		if began := time.Now(); p.fetches.Load() != 3 || !accepted(first, object{"kid": "1"}) || time.Since(began) > 0 {
			t.Errorf("a known key during fetch %d: refused, or accepted after %v", p.fetches.Load(), time.Since(began))
		}
		waiting.Wait()
		if !accepted(first, object{"kid": "1"}) {
			t.Error("a failed fetch has dropped the known keys")
		}

		p.publish(publicJWK(second, object{"kid": "2"}))
		time.Sleep(keysLife)
		if accepted(first, object{"kid": "1"}) || !accepted(second, object{"kid": "2"}) {
			t.Error("a withdrawn key is accepted, or the remaining one refused")
		}
	})
}
