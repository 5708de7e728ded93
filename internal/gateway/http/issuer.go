package http

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/broker"
	"github.com/whippetmq/whippet/internal/config"
)

const (
	// keysPause is the least time between two looks at an issuer's keys: anybody may bring a token with an unknown one.
	keysPause = 10 * time.Second
	// keysLife is how long keys count without a new look, after which those are gone that the issuer took back.
	keysLife     = 10 * time.Minute
	keysTimeout  = 5 * time.Second
	maxKeysBytes = 1 << 20
)

// keyPairMethods are those of foreign tokens. Ours are signed with a secret, so that neither can pass for the other.
//
//nolint:gochecknoglobals // a table
var keyPairMethods = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"}

// signedByKeyPair looks at what a token says of itself.
func signedByKeyPair(token string) bool {
	t, _, err := jwt.NewParser().ParseUnverified(token, jwt.MapClaims{})
	return err == nil && slices.Contains(keyPairMethods, t.Method.Alg())
}

// issuer makes tokens that stand for one of our users.
type issuer struct {
	config.TrustedIssuer
	name string // in the form that is compared
	log  *slog.Logger
	http http.Client

	mu     sync.Mutex     // held while the keys are fetched: who needs them too waits for the same answer
	keys   map[string]any // by their ids
	looked time.Time
}

func newIssuer(c config.TrustedIssuer, log *slog.Logger) *issuer {
	return &issuer{TrustedIssuer: c, name: canonicalIssuer(c.Issuer), log: log, http: http.Client{
		Timeout:       keysTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // only what was configured is asked
	}}
}

// canonicalIssuer is a URL whose scheme and host are in lower case, where that makes no difference.
func canonicalIssuer(name string) string {
	u, err := url.Parse(name)
	if err != nil || u.Host == "" {
		return name
	}
	u.Scheme, u.Host = strings.ToLower(u.Scheme), strings.ToLower(u.Host)
	return u.String()
}

// foreign checks a token of another issuer.
func (t *tokens) foreign(token string) (*verified, error) {
	var c jwt.RegisteredClaims
	var by *issuer
	_, err := jwt.ParseWithClaims(token, &c, func(parsed *jwt.Token) (any, error) {
		i := slices.IndexFunc(t.issuers, func(i *issuer) bool { return i.name == canonicalIssuer(c.Issuer) })
		if i < 0 {
			return nil, jwt.ErrTokenInvalidIssuer
		}
		by = t.issuers[i]
		id, _ := parsed.Header["kid"].(string)
		return by.key(id)
	}, jwt.WithValidMethods(keyPairMethods), jwt.WithLeeway(t.ClockSkew), jwt.WithExpirationRequired())
	if err != nil {
		return nil, err
	}
	if !slices.Contains(c.Audience, by.Audience) {
		return nil, jwt.ErrTokenInvalidAudience
	}
	return &verified{token, c.ExpiresAt.Add(t.ClockSkew), broker.Identity{User: by.UserID}}, nil
}

var errUnknownKey = errors.New("the issuer has no such key")

// key finds a public key by its id.
func (i *issuer) key(id string) (any, error) {
	if id == "" {
		return nil, errUnknownKey
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	since := time.Since(i.looked)
	if k := i.keys[id]; (k == nil || since > keysLife) && (i.looked.IsZero() || since > keysPause) {
		i.looked = time.Now()
		if keys, err := i.fetch(); err != nil {
			i.log.Warn("the keys of a trusted issuer cannot be read; those from before count on", "issuer", i.Issuer, "url", i.JWKSURL, "error", err)
		} else {
			i.keys = keys
		}
	}
	if k := i.keys[id]; k != nil {
		return k, nil
	}
	return nil, errUnknownKey
}

func (i *issuer) fetch() (map[string]any, error) {
	q, err := http.NewRequestWithContext(context.Background(), http.MethodGet, i.JWKSURL, nil) // the client has a time-out
	if err != nil {
		return nil, err
	}
	r, err := i.http.Do(q)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Body.Close() }()
	if r.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("answer %s", r.Status)
	}
	var set struct{ Keys []webKey }
	if err := json.NewDecoder(io.LimitReader(r.Body, maxKeysBytes)).Decode(&set); err != nil {
		return nil, err
	}
	keys := map[string]any{}
	for _, k := range set.Keys {
		if public := k.public(); public != nil && k.ID != "" && (k.Use == "" || k.Use == "sig") {
			keys[k.ID] = public
		}
	}
	return keys, nil
}

// webKey is an entry of a set of keys. Numbers are big-endian, in base64 for URLs.
type webKey struct {
	Type  string `json:"kty"`
	ID    string `json:"kid"`
	Use   string `json:"use"`
	N     string `json:"n"`
	E     string `json:"e"`
	Curve string `json:"crv"`
	X     string `json:"x"`
	Y     string `json:"y"`
}

// public is the key, or nil when it is of another kind or damaged.
func (k *webKey) public() any {
	switch k.Type {
	case "RSA":
		n, e := decoded(k.N), new(big.Int).SetBytes(decoded(k.E))
		if len(n) == 0 || !e.IsInt64() || e.Int64() < 3 || e.Int64() > math.MaxInt32 {
			return nil
		}
		return &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(e.Int64())}
	case "EC":
		curve, ok := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[k.Curve]
		if !ok {
			return nil
		}
		size := (curve.Params().BitSize + 7) / 8
		x, y := decoded(k.X), decoded(k.Y)
		if len(x) > size || len(y) > size {
			return nil
		}
		point := make([]byte, 1+2*size)
		point[0] = 4 // both coordinates follow
		copy(point[1+size-len(x):], x)
		copy(point[1+2*size-len(y):], y)
		if public, err := ecdsa.ParseUncompressedPublicKey(curve, point); err == nil {
			return public
		}
	}
	return nil
}

func decoded(text string) []byte {
	b, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	return b
}
