package source

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/whippetmq/whippet/internal/auth/oauthtoken"
	"github.com/whippetmq/whippet/internal/base/httpclient"
)

// The syntax of RFC 7628, section 3.1.
var (
	extensionKey   = regexp.MustCompile(`^[A-Za-z]+$`)
	extensionValue = regexp.MustCompile(`^[ -~]+$`)
)

type oauthSettings struct {
	TokenFile  string            `toml:"token_file"`
	Extensions map[string]string `toml:"extensions"`
	tokenEndpoint
}

// tokenEndpoint issues tokens by the client credentials grant. Only the profile names it, so it need not be among the hosts.
type tokenEndpoint struct {
	TokenURL         string `toml:"token_url"`
	TokenCAFile      string `toml:"token_ca_file"`
	ClientID         string `toml:"client_id"`
	ClientSecret     string `toml:"client_secret"`
	ClientSecretFile string `toml:"client_secret_file"`
	Scope            string `toml:"scope"`
}

func (s *oauthSettings) load(d Profiles) (err error) {
	for key, value := range s.Extensions {
		if key == "auth" || !extensionKey.MatchString(key) || !extensionValue.MatchString(value) {
			return errors.New("sasl.extensions needs names of only letters, other than auth, and values of printable ASCII")
		}
	}
	switch u, invalid := url.Parse(s.TokenURL); {
	case s.TokenFile != "" && s.tokenEndpoint == tokenEndpoint{}:
		_, err = s.readToken(d)
	case s.TokenFile != "", s.TokenURL == "", s.ClientID == "", (s.ClientSecret == "") == (s.ClientSecretFile == ""):
		err = errors.New("OAUTHBEARER needs either only a token_file, or a token_url, a client_id, and a client_secret or client_secret_file")
	case invalid != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil:
		err = errors.New("sasl.token_url must be an https:// URL without a login")
	case s.ClientSecretFile != "":
		s.ClientSecret, err = d.readSecret("sasl.client_secret_file", s.ClientSecretFile)
	}
	return err
}

func (s oauthSettings) readToken(d Profiles) (string, error) {
	token, err := d.readSecret("sasl.token_file", s.TokenFile)
	token = strings.TrimSpace(token)
	if err == nil && !oauthtoken.Valid(token) {
		return "", errors.New(`sasl.token_file must contain only the token, without JSON, quotes or "Bearer"`)
	}
	return token, err
}

func (s oauthSettings) newMechanism(d Profiles, dial Dialer) sasl.Mechanism {
	getToken := func(context.Context) (string, error) { return s.readToken(d) }
	if s.TokenFile == "" {
		getToken = newCredentialCache(func(ctx context.Context) (string, time.Time, error) {
			began := time.Now()
			token, lifetime, err := s.requestToken(ctx, d, dial)
			if err != nil { // not wrapped, or the advice for a broker's errors would be added
				err = fmt.Errorf("get a token from sasl.token_url: %v", err)
			}
			return token, began.Add(lifetime), err
		}).get
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := getToken(ctx)
		return oauth.Auth{Token: token, Extensions: s.Extensions}, err
	})
}

// requestToken follows no redirect, which could lead the secret elsewhere.
func (e tokenEndpoint) requestToken(ctx context.Context, d Profiles, dial Dialer) (token string, lifetime time.Duration, _ error) {
	roots, err := d.readCAs("sasl.token_ca_file", e.TokenCAFile)
	if err != nil {
		return "", 0, err
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSHandshakeTimeout: issueTimeout,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
		DialContext:     func(_ context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
	}
	defer transport.CloseIdleConnections()
	request := oauthtoken.Request{
		URL: e.TokenURL, ClientID: url.QueryEscape(e.ClientID), Secret: url.QueryEscape(e.ClientSecret), Scope: e.Scope,
	}
	token, lifetime, err = oauthtoken.Fetch(ctx, httpclient.New(transport, httpclient.NoRedirects), request)
	if _, unknownCA := errors.AsType[x509.UnknownAuthorityError](err); unknownCA {
		err = fmt.Errorf("%w (set sasl.token_ca_file to the endpoint's CA certificate)", err)
	}
	return token, lifetime, err
}
