package sso

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
)

// maxHintBytes keeps the logout address within what servers accept. An ID token with many groups is longer.
const maxHintBytes = 4000

// session is the sealed state of a login. The browser never sees the refresh token.
type session struct {
	Owner        owner  `json:"owner"`
	RefreshToken string `json:"refresh_token"`
	// Hint is the ID token, which tells the provider whom to log out. It may be empty.
	Hint string `json:"hint"`
}

func (p *Provider) sealSession(s session, tokens *oauth2.Token) (string, error) {
	s.RefreshToken = tokens.RefreshToken
	s.Hint = cmp.Or(idTokenOf(tokens), s.Hint)
	// The hint enters the browser's history. If the audience is the client, it would also be a valid bearer token.
	if len(s.Hint) > maxHintBytes || p.entry.Audience == p.entry.ClientID {
		s.Hint = ""
	}
	return p.seal(sessionPurpose, s)
}

// Renew gets a new access token. The provider may have replaced the refresh token even if Renew fails afterwards: a Session in the
// result always supersedes the given one.
func (p *Provider) Renew(ctx context.Context, sealedSession string) (Login, error) {
	var s session
	err := p.open(sessionPurpose, sealedSession, &s)
	if err != nil {
		return Login{}, err
	}
	if s.RefreshToken == "" {
		return Login{}, refusef("%s has issued no refresh token: it may need the scope offline_access", p.Name)
	}
	release, err := p.acquire(p.sessionSlots)
	if err != nil {
		return Login{}, err
	}
	defer release()
	m, err := p.discover(ctx)
	if err != nil {
		return Login{}, err
	}
	tokens, err := m.oauth.TokenSource(p.withClient(ctx), &oauth2.Token{RefreshToken: s.RefreshToken}).Token()
	if err != nil {
		return Login{}, p.tokenError(err, "to renew the login", s.RefreshToken)
	}
	if p.ownerOf(tokens.AccessToken) != s.Owner {
		return Login{}, refusef("the renewed token from %s names another user: log in again", p.Name)
	}
	sealedSession, err = p.sealSession(s, tokens)
	if err != nil {
		return Login{}, err
	}
	login, err := p.verifyAccessToken(ctx, tokens)
	login.Session = sealedSession
	return login, err
}

// LogOut revokes the refresh token if the provider offers that. It returns the address at which the browser ends the provider's own
// session, or "" if there is none. The access token stays valid until it expires.
func (p *Provider) LogOut(ctx context.Context, sealedSession string) (logoutURL string, err error) {
	var s session
	err = p.open(sessionPurpose, sealedSession, &s)
	if err != nil {
		return "", err
	}
	release, err := p.acquire(p.sessionSlots)
	if err != nil {
		return "", err
	}
	defer release()
	m, err := p.discover(ctx)
	if err != nil {
		return "", err
	}
	if m.RevocationURL != "" && s.RefreshToken != "" {
		err = p.revoke(ctx, m, s.RefreshToken)
		if err != nil {
			return "", p.unavailable(err)
		}
	}
	return p.logoutURL(m, s.Hint), nil
}

// revoke makes the request of RFC 7009, which the libraries lack.
func (p *Provider) revoke(ctx context.Context, m *metadata, refreshToken string) error {
	form := url.Values{"token": {refreshToken}, "token_type_hint": {"refresh_token"}}
	inHeader := m.oauth.Endpoint.AuthStyle == oauth2.AuthStyleInHeader
	if !inHeader {
		form.Set("client_id", p.entry.ClientID)
	}
	if !inHeader && p.entry.ClientSecret != "" {
		form.Set("client_secret", p.entry.ClientSecret)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, m.RevocationURL, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if inHeader {
		request.SetBasicAuth(url.QueryEscape(p.entry.ClientID), url.QueryEscape(p.entry.ClientSecret))
	}
	response, err := p.client.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close() // only the status matters
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the revocation endpoint responded with status %d", response.StatusCode)
	}
	return nil
}

func (p *Provider) logoutURL(m *metadata, hint string) string {
	address, err := url.Parse(m.LogoutURL)
	if err != nil || m.LogoutURL == "" {
		return ""
	}
	query := address.Query()
	query.Set("client_id", p.entry.ClientID)
	query.Set("post_logout_redirect_uri", p.entry.RedirectURL)
	if hint != "" {
		query.Set("id_token_hint", hint)
	}
	address.RawQuery = query.Encode()
	return address.String()
}
