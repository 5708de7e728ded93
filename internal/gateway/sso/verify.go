package sso

import (
	"context"
	"errors"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"github.com/whippetmq/whippet/internal/gateway/issuer"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

// verifyPatience exceeds the verifier's pause between two fetches of keys, so a key that was just rotated in is found.
const verifyPatience = 12 * time.Second

// Login is the result of a login or a renewal.
type Login struct {
	broker.Identity

	Name        string // of the user
	AccessToken string
	ExpiresIn   time.Duration
	// Session is sealed, for Renew and LogOut.
	Session string
	// Renewable is false if the provider has issued no refresh token.
	Renewable bool
}

// owner is whom an access token names. It must not change during a session.
type owner struct {
	Subject string `json:"subject"`
	Name    string `json:"name"`
}

// readClaims does not verify the token. The result is empty for a malformed one.
func readClaims(token string) jwt.MapClaims {
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(token, claims)
	return claims
}

func (p *Provider) ownerOf(accessToken string) owner {
	claims := readClaims(accessToken)
	subject, _ := claims["sub"].(string)
	name, _ := claims[p.entry.UsernameClaim].(string)
	return owner{subject, name}
}

func idTokenOf(tokens *oauth2.Token) string {
	token, _ := tokens.Extra("id_token").(string)
	return token
}

// verifyPatiently repeats a check while its key is unknown or its user cannot be created, since the tokens cannot be requested again.
func (p *Provider) verifyPatiently(ctx context.Context, what string, check func() error) error {
	deadline := time.Now().Add(verifyPatience)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		err := check()
		transient := errors.Is(err, wire.ErrTransientNotAccepted)
		refusal, refused := errors.AsType[*wire.Refusal](err)
		switch {
		case err == nil:
			return nil
		case (transient || errors.Is(err, jwt.ErrTokenUnverifiable)) && time.Now().Before(deadline):
		case transient:
			return wire.ErrTransientNotAccepted
		case errors.Is(err, issuer.ErrKeysUnavailable):
			return p.unavailable(err)
		case refused:
			return refusef("%s", refusal.Reason)
		default:
			return refusef("the %s from %s is not valid here: %.400v", what, p.Name, err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return wire.ErrTransientNotAccepted
		}
	}
}

func (p *Provider) verifyIDToken(ctx context.Context, tokens *oauth2.Token, nonce string) (*oidc.IDToken, error) {
	raw := idTokenOf(tokens)
	if raw == "" {
		return nil, refusef("%s has issued no ID token: enable OpenID Connect for the client", p.Name)
	}
	keys := p.cfg.Issuers.KeysOf(p.entry)
	// The keys check the token's times, with the configured clock skew.
	verifier := oidc.NewVerifier(p.entry.Issuer, keys, &oidc.Config{
		ClientID: p.entry.ClientID, SupportedSigningAlgs: keys.Algorithms(), SkipExpiryCheck: true,
	})
	var id *oidc.IDToken
	err := p.verifyPatiently(ctx, "ID token", func() error {
		err := keys.Check(ctx, raw) // the library would hide the kind of this error
		if err == nil {
			id, err = verifier.Verify(ctx, raw)
		}
		return err
	})
	party, hasParty := readClaims(raw)["azp"]
	switch {
	case err != nil:
		return nil, err
	case !equal(id.Nonce, nonce):
		return nil, refusef("the ID token belongs to another login attempt (its nonce differs): log in again")
	case (hasParty || len(id.Audience) > 1) && party != p.entry.ClientID:
		return nil, refusef("the ID token was issued to another client (its claim azp is not %q)", p.entry.ClientID)
	}
	return id, nil
}

// checkSameLogin ties the access token to the ID token, which the nonce ties to this browser. Some providers give the two tokens
// different subjects, so the ID token's hash of the access token decides if there is one.
func (p *Provider) checkSameLogin(id *oidc.IDToken, accessToken string) (owner, error) {
	who := p.ownerOf(accessToken)
	same := id.Subject != "" && id.Subject == who.Subject
	if id.AccessTokenHash != "" {
		same = id.VerifyAccessToken(accessToken) == nil
	}
	if !same && len(readClaims(accessToken)) > 0 { // verifyAccessToken has the better message for an opaque token
		return owner{}, refusef("the ID token and the access token from %s are not about the same login", p.Name)
	}
	return who, nil
}

// verifyAccessToken checks the token as any later request will.
func (p *Provider) verifyAccessToken(ctx context.Context, tokens *oauth2.Token) (Login, error) {
	var grant issuer.Grant
	err := p.verifyPatiently(ctx, "access token", func() (err error) {
		grant, err = p.cfg.Issuers.VerifyFor(ctx, p.entry, tokens.AccessToken)
		return err
	})
	if err != nil {
		return Login{}, err
	}
	name := p.entry.UsernamePrefix + p.ownerOf(tokens.AccessToken).Name
	if !p.cfg.Broker.Active(grant.Identity) {
		return Login{}, refusef("the user %q is deactivated", name)
	}
	expires, _ := readClaims(tokens.AccessToken).GetExpirationTime() // the verifier requires it
	return Login{
		Identity: grant.Identity, Name: name, AccessToken: tokens.AccessToken, ExpiresIn: time.Until(expires.Time),
		Renewable: tokens.RefreshToken != "",
	}, nil
}
