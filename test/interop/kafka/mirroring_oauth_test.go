package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/wire"
)

const tokenLifetime = 12 * time.Second

// mirrorToken returns an unsigned JWT. Kafka's default validator checks its scope and expiry, and ends the session with it.
func mirrorToken(scope string, lifetime time.Duration) string {
	claims := fmt.Appendf(nil, `{"sub":"mirror","scope":%q,"exp":%.3f}`, scope, float64(time.Now().Add(lifetime).UnixMilli())/1000)
	return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + base64.RawURLEncoding.EncodeToString(claims) + "."
}

func testSourceOAuth(t *testing.T, p *clusterPair) {
	p.from.allow(t, "mirror", kadm.NewACLs().Topics("token-"), kadm.ACLPatternPrefixed, kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	p.runAll(t, mirrorTests{"token-file": testTokenFile, "token-url": testTokenURL})
}

// useOAuth writes the mirror's profile, and returns the flags that create the mirror.
func (m *mirror) useOAuth(t *testing.T, keys string) []string {
	const profile = "[tls]\nenabled = true\nca_file = %q\n[sasl]\nmechanism = 'OAUTHBEARER'\nextensions = {logicalCluster = 'a-1'}\n%s"
	m.writeProfile(t, m.name, m.from.listeners["OAUTH"], fmt.Sprintf(profile, m.from.ca.CertFile, keys))
	return append(m.selection(m.name, "OAUTH"), "--forward")
}

// outliveTokens creates the mirror, and forwards writes for three lifetimes of a token. It returns the next offset.
func (m *mirror) outliveTokens(t *testing.T, flags []string) (next int64) {
	m.from.createTopic(t, m.name, 1)
	m.run(t, "create", flags...)
	m.run(t, "status", "--wait")
	for began, tick := time.Now(), time.Tick(200*time.Millisecond); time.Since(began) < 3*tokenLifetime; next++ {
		<-tick
		m.expectNextOffset(t, next)
	}
	if n := len(m.awaitEqual(t, m.name)); n != int(next) {
		t.Errorf("Kafka has %d of %d records", n, next)
	}
	t.Logf("forwarded %d records", next)
	return next
}

func testTokenFile(t *testing.T, m *mirror) {
	file := filepath.Join(m.profiles, "token")
	write := func(lifetime time.Duration) {
		if err := errors.Join(os.WriteFile(file+"~", []byte(mirrorToken("kafka", lifetime)), 0o600), os.Rename(file+"~", file)); err != nil {
			t.Error(err)
		}
	}
	flags := m.useOAuth(t, "token_file = 'token'")
	write(-time.Minute)
	expect(t, m.refusal(t, "create", flags...), "invalid_token.*expiry")

	write(tokenLifetime)
	var agent sync.WaitGroup
	defer agent.Wait()
	renewing, stop := context.WithCancel(t.Context())
	defer stop()
	agent.Go(func() {
		for tick := time.Tick(time.Second); renewing.Err() == nil; <-tick {
			write(tokenLifetime)
		}
	})
	m.outliveTokens(t, flags)
	m.run(t, "promote", "--wait")
}

func testTokenURL(t *testing.T, m *mirror) {
	var down atomic.Bool
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, password, _ := r.BasicAuth(); {
		case down.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case user != "mirror" || password != sourcePassword:
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
		default:
			fmt.Fprintf(w, `{"access_token":%q,"expires_in":%v}`, mirrorToken(r.FormValue("scope"), tokenLifetime), tokenLifetime.Seconds())
		}
	}))
	issuer.TLS = &tls.Config{Certificates: []tls.Certificate{m.from.ca.Issue(pkix.Name{CommonName: "issuer"}).Certificate}}
	issuer.StartTLS()
	defer issuer.Close()
	login := func(secret, scope string) []string {
		const keys = "token_url = %q\ntoken_ca_file = %q\nclient_id = 'mirror'\nclient_secret = %q\nscope = %q"
		return m.useOAuth(t, fmt.Sprintf(keys, issuer.URL, m.from.ca.CertFile, secret, scope))
	}
	expect(t, m.refusal(t, "create", login("wrong", "kafka")...), "invalid_client")
	expect(t, m.refusal(t, "create", login(sourcePassword, "other")...), `insufficient_scope.*sasl\.scope`)
	next := m.outliveTokens(t, login(sourcePassword, "kafka"))

	down.Store(true) // only a session that ends with its token notices this
	m.awaitStatus(t, "the issuer's outage", func(s *wire.MirrorStatus) bool {
		return strings.Contains(fmt.Sprint(s.Problems), "sasl.token_url: HTTP status 503")
	})
	down.Store(false)
	m.expectNextOffset(t, next)
	m.run(t, "promote", "--wait")
}
