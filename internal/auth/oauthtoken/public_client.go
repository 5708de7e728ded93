package oauthtoken

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/base/httpclient"
)

const (
	// RequestTimeout limits each request of a [PublicClient].
	RequestTimeout = 15 * time.Second
	// maxDeviceWait limits the wait for the user, whatever the provider allows.
	maxDeviceWait = 30 * time.Minute
	// maxProviderText limits a provider's text in a message, in characters.
	maxProviderText = 300
)

// ErrRefused matches an error with which a provider has refused a request, so that repeating it does not help.
var ErrRefused = errors.New("the provider refused")

// PublicClient is a client of an OpenID provider that has no secret. It logs a person in with the device flow (RFC 8628). The text of its
// errors and prompts is safe for a terminal.
type PublicClient struct {
	Issuer   string `json:"issuer"`
	ClientID string `json:"client_id"`
	Scope    string `json:"scope"` // separated by spaces

	// Discover sets the endpoints. RevocationURL is empty if the provider has none.
	DeviceURL     string `json:"device_url"`
	TokenURL      string `json:"token_url"`
	RevocationURL string `json:"revocation_url"`
}

// Grant is what a provider has issued.
type Grant struct {
	AccessToken  string
	RefreshToken string        // may be empty
	Lifetime     time.Duration // of AccessToken
}

// Discover reads the provider's endpoints from its discovery document.
func (c *PublicClient) Discover(ctx context.Context) error {
	if err := checkURL("the issuer", c.Issuer); err != nil {
		return err
	}
	var document struct {
		RevocationURL string `json:"revocation_endpoint"`
	}
	provider, err := oidc.NewProvider(withHTTPClient(ctx), c.Issuer)
	if err == nil {
		err = provider.Claims(&document)
	}
	if err != nil {
		return fmt.Errorf("read the discovery document of %s: %w", c.Issuer, explain(ctx, err, ""))
	}
	c.DeviceURL = provider.Endpoint().DeviceAuthURL
	c.TokenURL = provider.Endpoint().TokenURL
	c.RevocationURL = document.RevocationURL
	if c.DeviceURL == "" {
		return fmt.Errorf("%s does not offer the device flow: its discovery document has no device_authorization_endpoint", c.Issuer)
	}
	return cmp.Or(
		checkURL("the provider's device_authorization_endpoint", c.DeviceURL),
		checkURL("the provider's token_endpoint", c.TokenURL),
		checkURL("the provider's revocation_endpoint", cmp.Or(c.RevocationURL, c.Issuer)),
	)
}

// LogIn calls prompt with the page that the user must open and the code to confirm there, and waits for the user's decision.
func (c *PublicClient) LogIn(ctx context.Context, prompt func(page, code string)) (Grant, error) {
	waiting, cancel := context.WithTimeout(withHTTPClient(ctx), maxDeviceWait)
	defer cancel()
	// PKCE is not part of the device flow, but Keycloak demands it of a client that enforces it. Other providers ignore it.
	verifier := oauth2.GenerateVerifier()
	device, err := c.config().DeviceAuth(waiting, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return Grant{}, fmt.Errorf("start the device flow, which needs a public client that may use it: %w", explain(ctx, err, ""))
	}
	page := cmp.Or(device.VerificationURIComplete, device.VerificationURI)
	if err := checkURL("the provider's verification_uri", page); err != nil {
		return Grant{}, err
	}
	prompt(printable(page), printable(device.UserCode))
	token, err := c.config().DeviceAccessToken(waiting, device, oauth2.VerifierOption(verifier))
	codeExpired := waiting.Err() != nil || !device.Expiry.IsZero() && !time.Now().Before(device.Expiry)
	switch {
	case err == nil:
		return grantOf(token)
	case codeExpired && ctx.Err() == nil:
		return Grant{}, errors.New("the code has expired before the login was confirmed: run the command again")
	}
	return Grant{}, explain(ctx, err, device.DeviceCode)
}

// Refresh redeems a refresh token. The provider may replace it, and end the login if the old one is ever presented again.
func (c *PublicClient) Refresh(ctx context.Context, refreshToken string) (Grant, error) {
	token, err := c.config().TokenSource(withHTTPClient(ctx), &oauth2.Token{RefreshToken: refreshToken}).Token()
	if err != nil {
		return Grant{}, explain(ctx, err, refreshToken)
	}
	return grantOf(token)
}

// Revoke revokes a refresh token (RFC 7009).
func (c *PublicClient) Revoke(ctx context.Context, refreshToken string) error {
	if c.RevocationURL == "" {
		return errors.ErrUnsupported
	}
	status, err := RequestRevocation(ctx, newHTTPClient(), c.RevocationURL, c.config(), refreshToken)
	if err != nil {
		return explain(ctx, err, refreshToken)
	}
	if status/100 != 2 {
		return statusError(status)
	}
	return nil
}

func (c *PublicClient) config() *oauth2.Config {
	// Without an AuthStyle, the library repeats a failed request in another style, and so would present a refresh token twice.
	endpoint := oauth2.Endpoint{DeviceAuthURL: c.DeviceURL, TokenURL: c.TokenURL, AuthStyle: oauth2.AuthStyleInParams}
	return &oauth2.Config{ClientID: c.ClientID, Scopes: strings.Fields(c.Scope), Endpoint: endpoint}
}

func newHTTPClient() *http.Client {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial.Context, DisableKeepAlives: true}
	client := httpclient.New(transport, httpclient.NoRedirects)
	client.Timeout = RequestTimeout
	return client
}

func withHTTPClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, newHTTPClient())
}

func grantOf(token *oauth2.Token) (Grant, error) {
	if !Valid(token.AccessToken) {
		return Grant{}, errors.New("the provider's access_token is not a bearer token")
	}
	grant := Grant{AccessToken: token.AccessToken, RefreshToken: token.RefreshToken, Lifetime: assumedLifetime}
	if lifetime := time.Until(token.Expiry); lifetime > 0 {
		grant.Lifetime = min(lifetime, maxLifetime)
	}
	return grant, nil
}

// checkURL accepts HTTPS, and HTTP to this machine.
func checkURL(what, text string) error {
	if httpclient.Protected(text) {
		return nil
	}
	return fmt.Errorf("%s %.*q must be an https:// URL; http:// is accepted only for a loopback address", what, maxProviderText, text)
}

// explain replaces an error that may quote the provider, which in turn may repeat the secret of the request.
func explain(ctx context.Context, err error, secret string) error {
	safe := func(text string) string {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "...")
		}
		return printable(fmt.Sprintf("%.*s", maxProviderText, text))
	}
	reply, answered := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case !answered:
		return errors.New(safe(err.Error()))
	}
	status := reply.Response.StatusCode
	transient := status >= http.StatusInternalServerError || status == http.StatusTooManyRequests ||
		reply.ErrorCode == "temporarily_unavailable"
	if transient || reply.ErrorCode == "" {
		return statusError(status)
	}
	return fmt.Errorf("%w: %s", ErrRefused, safe(strings.TrimSuffix(reply.ErrorCode+": "+reply.ErrorDescription, ": ")))
}

func statusError(status int) error {
	return fmt.Errorf("the provider answered with HTTP status %d %s", status, http.StatusText(status))
}

// printable keeps a text on one line, and without characters that a terminal would act on.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
