package connect

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/whippetmq/whippet/internal/auth/oauthtoken"
	"github.com/whippetmq/whippet/internal/base/httpclient"
	"github.com/whippetmq/whippet/internal/base/textfile"
)

// The credentials in a client.properties that only a Kafka listener accepts: a client certificate, and the client of an OAuth issuer.

var pemMarker = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [A-Z ]+-----)\s*`)

// inlinePEM puts the markers of a property's value back on lines of their own.
func inlinePEM(value string) []byte { return []byte(pemMarker.ReplaceAllString(value, "\n$1\n")) }

// addCertificate makes p.tls present the file's certificate, if it has one. It is loaded only if a listener asks for it.
func (p *Properties) addCertificate(all map[string]textfile.Property) {
	store := all["ssl.keystore.location"].Value
	files := []string{store, all["ssl.certificate.location"].Raw, all["ssl.key.location"].Raw}
	inline := all["ssl.keystore.certificate.chain"].Value + all["ssl.keystore.key"].Value + all["ssl.certificate.pem"].Value +
		all["ssl.key.pem"].Value
	if p.hasCertificate = cmp.Or(files...) != "" || inline != ""; !p.hasCertificate {
		return
	}
	p.tls.Config = cmp.Or(p.tls.Config, &tls.Config{MinVersion: tls.VersionTLS12})
	p.tls.Config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if store != "" && !strings.EqualFold(all["ssl.keystore.type"].Value, "PEM") {
			return nil, refused(fmt.Sprintf("Convert a PKCS #12 keystore with \"openssl pkcs12 -nodes -in %s -out client.pem\", and set "+
				"ssl.keystore.type=PEM and ssl.keystore.location=client.pem.", store), "--command-config: the CLI reads only PEM keystores")
		}
		certificate, err := loadCertificate(inlinePEM(inline), files)
		if err != nil {
			return nil, refused("", "--command-config: client certificate: %v", err)
		}
		return &certificate, nil
	}
}

func loadCertificate(pem []byte, files []string) (tls.Certificate, error) {
	for _, name := range files {
		if name == "" {
			continue
		}
		text, err := textfile.Read(name)
		if err != nil {
			return tls.Certificate{}, err
		}
		pem = append(append(pem, '\n'), text...)
	}
	if bytes.Contains(pem, []byte("ENCRYPTED")) {
		return tls.Certificate{}, errors.New(`its key is encrypted: decrypt it with "openssl pkey"`)
	}
	return tls.X509KeyPair(pem, pem)
}

// tokenIssuer is where SASL/OAUTHBEARER gets its tokens: an endpoint for the client credentials grant of RFC 6749, or a file: URL.
type tokenIssuer struct{ url, clientID, secret, scope string }

func issuerOf(all map[string]textfile.Property) tokenIssuer {
	const prefix = "sasl.oauthbearer."
	jaas := jaasOptions(all["sasl.jaas.config"].Value)
	return tokenIssuer{
		url:      all[prefix+"token.endpoint.url"].Value,
		clientID: cmp.Or(all[prefix+"client.credentials.client.id"].Value, all[prefix+"client.id"].Raw, jaas["clientId"]),
		secret:   cmp.Or(all[prefix+"client.credentials.client.secret"].Value, all[prefix+"client.secret"].Raw, jaas["clientSecret"]),
		scope:    cmp.Or(all[prefix+"scope"].Value, jaas["scope"]),
	}
}

func (i tokenIssuer) fetchToken(ctx context.Context) (oauth.Auth, error) {
	if u, err := url.Parse(i.url); err == nil && u.Scheme == "file" {
		token, err := textfile.Read(cmp.Or(u.Path, u.Opaque))
		return oauth.Auth{Token: strings.TrimSpace(string(token))}, err
	}
	request := oauthtoken.Request{URL: i.url, ClientID: i.clientID, Secret: i.secret, Scope: i.scope}
	token, _, err := oauthtoken.Fetch(ctx, httpclient.New(nil, httpclient.SameOrigin), request)
	if err != nil {
		return oauth.Auth{}, fmt.Errorf("get a token from sasl.oauthbearer.token.endpoint.url: %w", err)
	}
	return oauth.Auth{Token: token}, nil
}
