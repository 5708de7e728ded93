package issuer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/config"
)

// VerifyFor is Verify for the access token of a login through an entry. No other entry may decide its user.
func (v *Verifier) VerifyFor(ctx context.Context, entry config.TrustedIssuer, token string) (Grant, error) {
	claims := jwt.MapClaims{}
	_, _, err := jwt.NewParser().ParseUnverified(token, claims)
	if err != nil {
		return Grant{}, errors.New("it is not a JWT: configure the provider to issue JWT access tokens for this audience")
	}
	name, _ := claims["iss"].(string)
	if canonicalIssuer(name) != canonicalIssuer(entry.Issuer) {
		return Grant{}, fmt.Errorf("its issuer is %.200q, not %q", name, entry.Issuer)
	}
	err = checkAudience(&entry, claims)
	if err != nil {
		return Grant{}, err
	}
	for i, other := range v.cfg.TrustedIssuers {
		if other == entry {
			break
		}
		if canonicalIssuer(other.Issuer) == canonicalIssuer(name) && checkAudience(&other, claims) == nil {
			return Grant{}, fmt.Errorf("it also has the audience of http.jwt.trusted_issuers.%d: move the entry with client_id before that one", i)
		}
	}
	err = v.verifyWith(ctx, token, v.keySets[entry.JWKSURL]) // Verify would go on to the keys of later entries
	if err != nil {
		return Grant{}, err
	}
	return v.Verify(ctx, token)
}

// AcceptsAudience reports whether any entry has a token's issuer and accepts its audience. It does not verify the token.
func (v *Verifier) AcceptsAudience(token string) bool {
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(token, claims) // a malformed token has no claims, and matches no entry
	name, _ := claims["iss"].(string)
	return slices.ContainsFunc(v.cfg.TrustedIssuers, func(entry config.TrustedIssuer) bool {
		return canonicalIssuer(entry.Issuer) == canonicalIssuer(name) && checkAudience(&entry, claims) == nil
	})
}

// Keys are the cached keys of an entry, in the form that verifiers of ID tokens take.
type Keys struct {
	v   *Verifier
	set *keySet
}

// KeysOf returns the keys of a configured entry.
func (v *Verifier) KeysOf(entry config.TrustedIssuer) Keys { return Keys{v, v.keySets[entry.JWKSURL]} }

// Check verifies a token's signature and times. As with Verify, ctx must not be that of one request.
func (k Keys) Check(ctx context.Context, token string) error {
	return k.v.verifyWith(ctx, token, k.set)
}

// VerifySignature is Check, and returns the payload.
func (k Keys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	err := k.Check(ctx, token)
	if err != nil {
		return nil, err
	}
	return jwt.NewParser().DecodeSegment(strings.Split(token, ".")[1])
}

// Algorithms lists the accepted signature algorithms. The result is read-only.
func (Keys) Algorithms() []string { return keyPairMethods }
