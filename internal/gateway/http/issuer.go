package http

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/broker"
	"github.com/whippetmq/whippet/internal/metadata"
)

// keyPairMethods are those of foreign tokens. Ours are signed with a secret, so that neither can pass for the other.
//
//nolint:gochecknoglobals // a table
var keyPairMethods = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"}

// canonicalIssuer is a URL whose scheme and host are in lower case, where that makes no difference.
func canonicalIssuer(name string) string {
	u, err := url.Parse(name)
	if err != nil || u.Host == "" {
		return name
	}
	u.Scheme, u.Host = strings.ToLower(u.Scheme), strings.ToLower(u.Host)
	return u.String()
}

// foreign checks a token of a trusted issuer, whose claims have been parsed and not verified. The first entry of the configuration
// that matches its issuer, its audience and its signature decides the user.
func (t *tokens) foreign(ctx context.Context, token string, c *jwt.RegisteredClaims) (*verified, error) {
	err := jwt.ErrTokenInvalidIssuer
	for _, entry := range t.TrustedIssuers {
		if canonicalIssuer(entry.Issuer) != canonicalIssuer(c.Issuer) || !slices.Contains(c.Audience, entry.Audience) {
			continue
		}
		if err = t.verifyWith(ctx, token, t.keySets[entry.JWKSURL]); err != nil {
			continue
		}
		who := broker.Identity{User: entry.UserID}
		if entry.Username != "" {
			var found bool
			if who, found = t.broker.IdentityByName(entry.Username); !found || who.User == metadata.RootUser {
				return nil, jwt.ErrTokenInvalidSubject
			}
		}
		// A connection caches the result, and must notice when the key is withdrawn.
		valid := min(time.Until(c.ExpiresAt.Add(t.ClockSkew)), keysPause)
		return &verified{token, time.Now().Add(valid), who}, nil
	}
	return nil, err
}

// verifyWith checks a token's signature and times. If no cached key fits, the issuer may have a new one.
func (t *tokens) verifyWith(ctx context.Context, token string, set *keySet) error {
	parser := jwt.NewParser(jwt.WithValidMethods(keyPairMethods), jwt.WithLeeway(t.ClockSkew), jwt.WithExpirationRequired())
	_, err := parser.ParseWithClaims(token, &jwt.RegisteredClaims{}, set.keys.Keyfunc)
	if errors.Is(err, jwt.ErrTokenUnverifiable) || errors.Is(err, jwt.ErrTokenSignatureInvalid) {
		set.refresh(ctx)
		_, err = parser.ParseWithClaims(token, &jwt.RegisteredClaims{}, set.keys.Keyfunc)
	}
	return err
}
