package issuer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/broker"
)

// firstUsers has a user for every id, and none has had a predecessor.
type firstUsers struct{ Users }

func (firstUsers) IdentityByID(id uint32) (broker.Identity, bool) {
	return broker.Identity{User: id, Created: 1}, false
}

func TestAudienceClaim(t *testing.T) {
	for _, c := range []struct {
		setting string
		claims  jwt.MapClaims
		valid   bool
	}{
		{"", jwt.MapClaims{"aud": "a"}, true},
		{"", jwt.MapClaims{"aud": []any{"b", "a"}}, true},
		{"", jwt.MapClaims{"client_id": "a"}, false},
		{"client_id", jwt.MapClaims{"client_id": "a"}, true},
		{"client_id", jwt.MapClaims{"client_id": "b", "aud": "a"}, false},
		{"client_id", jwt.MapClaims{"client_id": []any{object{"a": "a"}, []any{"a"}}}, false},
	} {
		if err := checkAudience(&config.TrustedIssuer{Audience: "a", AudienceClaim: c.setting}, c.claims); (err == nil) != c.valid {
			t.Errorf("audience_claim %q with %v: %v", c.setting, c.claims, err)
		}
	}
}

func TestRefusalNamesTheWrongClaim(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for issuer, want := range map[string]error{"https://sso.test": jwt.ErrTokenInvalidAudience, "other": jwt.ErrTokenInvalidIssuer} {
		token, err := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"iss": issuer}).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := newProvider(t).tokens.Verify(t.Context(), token); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
