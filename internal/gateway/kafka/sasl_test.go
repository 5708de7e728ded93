package kafka_test

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func withScram(c *server.Config) { c.Kafka.Scram = true }

func (c *rawConn) authenticate(mechanism, message string) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	handshake := call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
	wantCode(c.t, "handshake", handshake.ErrorCode, nil)
	return call[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)})
}

func (n node) ping(m sasl.Mechanism) error { return n.franz(kgo.SASL(m)).Ping(n.ctx) }

func TestScram(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	n := start(t, withScram)
	admin, iggy := n.admin(), n.iggy()
	n.dial().metadata() // the cluster version has been raised
	manager := &wire.Permissions{Global: wire.GlobalPermissions{ManageUsers: true}}
	must(iggy.CreateUser(n.ctx, wire.CreateUser{Username: "a,b=c", Password: "pässword", Status: wire.UserActive, Permissions: manager}))
	with := func(password string) scram.Auth { return scram.Auth{User: "a,b=c", Pass: password} }
	wantError(t, "SHA-256", n.ping(with("pässword").AsSha256Mechanism()), nil)
	wantError(t, "SHA-512", n.ping(with("pässword").AsSha512Mechanism()), nil)

	alter := func(by *kadm.Client, user string, iterations int32, deletions ...kadm.DeleteSCRAM) error {
		upsert := []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: iterations, Password: "for Kafka"}}
		altered, err := by.AlterUserSCRAMs(n.ctx, deletions, upsert)
		return cmp.Or(err, altered[user].Err)
	}
	sha512 := kadm.DeleteSCRAM{User: "a,b=c", Mechanism: kadm.ScramSha512}
	wantError(t, "alter", alter(admin, "a,b=c", 4097, sha512), nil)
	wantError(t, "deleted twice", alter(admin, "a,b=c", 5000, sha512), kerr.ResourceNotFound)
	unknown := kadm.DeleteSCRAM{User: "nobody", Mechanism: kadm.ScramSha512}
	wantError(t, "deletion for an unknown user", alter(admin, "nobody", 4096, unknown), kerr.ResourceNotFound)
	sha256 := kadm.DeleteSCRAM{User: "a,b=c", Mechanism: kadm.ScramSha256}
	wantError(t, "same mechanism", alter(admin, "a,b=c", 4096, sha256), kerr.DuplicateResource)
	user := n.admin(kgo.SASL(with("for Kafka").AsSha256Mechanism()))
	wantError(t, "root, by another user", alter(user, "iggy", 4096), kerr.ClusterAuthorizationFailed)
	all := must(admin.DescribeUserSCRAMs(n.ctx))
	if infos := all["a,b=c"].CredInfos; len(all) != 2 || len(infos) != 1 || infos[0].Iterations != 4097 {
		t.Errorf("got %+v", all)
	}
	wantError(t, "the old password", n.ping(plain.Auth{User: "a,b=c", Pass: "pässword"}.AsMechanism()), kerr.SaslAuthenticationFailed)

	must(0, iggy.UpdatePermissions(n.ctx, "a,b=c", nil))
	wantError(t, "alter without permission", alter(user, "a,b=c", 4096), kerr.ClusterAuthorizationFailed)
	_, err := user.DescribeUserSCRAMs(n.ctx)
	wantError(t, "describe without permission", err, kerr.ClusterAuthorizationFailed)

	must(0, iggy.ChangePassword(n.ctx, "a,b=c", "for Kafka", "changed"))
	wantError(t, "after a password change", n.ping(with("for Kafka").AsSha256Mechanism()), kerr.SaslAuthenticationFailed)
	wantError(t, "new password", n.ping(with("changed").AsSha256Mechanism()), nil)
	must(0, iggy.DeleteUser(n.ctx, "a,b=c"))
	wantError(t, "deleted user", n.ping(with("changed").AsSha256Mechanism()), kerr.SaslAuthenticationFailed)
}

func TestScramDoesNotRevealUnknownUsers(t *testing.T) {
	n := start(t, withScram)
	salt := func(user string) string {
		resp := n.dial().authenticate("SCRAM-SHA-256", "n,,n="+user+",r=nonce")
		wantCode(t, user, resp.ErrorCode, nil)
		_, salt, _ := strings.Cut(string(resp.SASLAuthBytes), ",s=")
		return salt
	}
	if first := salt("nobody"); first != salt("nobody") || first == salt("noone") || !strings.HasSuffix(first, "==,i=4096") {
		t.Errorf("the salt %s is not stable, not unique or unusual", first)
	}
	for _, message := range []string{"", "n,a=iggy,n=nobody,r=nonce", "p=tls-unique,,n=iggy,r=nonce"} {
		wantCode(t, message, n.dial().authenticate("SCRAM-SHA-256", message).ErrorCode, kerr.SaslAuthenticationFailed)
	}
	c := n.dial()
	c.authenticate("SCRAM-SHA-256", "n,,n=iggy,r=nonce")
	c.send(metadataRequest()) // in the middle of the exchange
	c.wantClosed()
}

func TestMechanismsAreOffByDefault(t *testing.T) {
	n := start(t)
	offer := call[*kmsg.SASLHandshakeResponse](n.dial(), &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-256"})
	if wantCode(t, "SCRAM", offer.ErrorCode, kerr.UnsupportedSaslMechanism); len(offer.SupportedMechanisms) != 1 {
		t.Errorf("offered: %v", offer.SupportedMechanisms)
	}
	upsert := []kadm.UpsertSCRAM{{User: "iggy", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "password"}}
	wantError(t, "alter", must(n.admin().AlterUserSCRAMs(n.ctx, nil, upsert))["iggy"].Err, kerr.UnsupportedSaslMechanism)
}

func TestBearerTokens(t *testing.T) {
	key, other := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	var fetches atomic.Int32
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetches.Add(1)
		point, text := must(key.PublicKey.Bytes()), base64.RawURLEncoding.EncodeToString
		must(fmt.Fprintf(w, `{"keys":[{"kty":"EC","crv":"P-256","x":%q,"y":%q}]}`, text(point[1:33]), text(point[33:])))
	}))
	t.Cleanup(issuer.Close)
	n := start(t, requireLogin, func(c *server.Config) {
		c.HTTP.JWT.ClockSkew = 0
		for _, user := range []string{"alice", "bob"} {
			c.HTTP.JWT.TrustedIssuers = append(c.HTTP.JWT.TrustedIssuers,
				config.TrustedIssuer{Issuer: "https://sso.test", JWKSURL: issuer.URL, Audience: user, Username: user})
		}
	})
	iggy := n.iggy()
	for _, user := range []string{"alice", "bob"} {
		must(iggy.CreateUser(n.ctx, wire.CreateUser{Username: user, Password: "password", Status: wire.UserActive}))
	}
	sign := func(key *ecdsa.PrivateKey, audience string, life time.Duration) string {
		claims := jwt.MapClaims{"iss": "https://sso.test", "aud": audience, "exp": time.Now().Add(life).Unix()}
		return must(jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(key))
	}
	login := func(c *rawConn, as, token string) *kmsg.SASLAuthenticateResponse {
		return c.authenticate("OAUTHBEARER", "n,"+as+",\x01auth=Bearer "+token+"\x01\x01")
	}
	valid := sign(key, "alice", 24*time.Hour)
	wantError(t, "franz-go", n.ping(oauth.Auth{Token: valid, Zid: "alice", Extensions: map[string]string{"k": "v"}}.AsMechanism()), nil)
	query := must(http.NewRequestWithContext(n.ctx, http.MethodGet, n.URL()+"/personal-access-tokens", nil))
	query.Header.Set("Authorization", "Bearer "+valid)
	reply := must(http.DefaultClient.Do(query))
	if _ = reply.Body.Close(); reply.StatusCode != http.StatusOK || fetches.Load() != 1 {
		t.Errorf("HTTP does not share the cached keys: status %d after %d fetches", reply.StatusCode, fetches.Load())
	}
	large := must(jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{
		"iss": "https://sso.test", "aud": "alice", "exp": time.Now().Add(time.Hour).Unix(), "roles": strings.Repeat("r", 45_000),
	}).SignedString(key))
	wantCode(t, "a token of 60 KB", login(n.dial(), "", large).ErrorCode, nil)
	wantCode(t, "another key", login(n.dial(), "", sign(other, "alice", time.Hour)).ErrorCode, kerr.SaslAuthenticationFailed)
	wantCode(t, "expired", login(n.dial(), "", sign(key, "alice", -time.Hour)).ErrorCode, kerr.SaslAuthenticationFailed)
	wantCode(t, "as another user", login(n.dial(), "a=bob", valid).ErrorCode, kerr.SaslAuthenticationFailed)

	// Of two connections with a short session, the one that has re-authenticated continues.
	var lapsing, renewed *rawConn
	n.eventually("logins with a token that is about to expire", func() bool {
		short := sign(key, "alice", 2*time.Second)
		renewed, lapsing = n.dial(), n.dial()
		return login(renewed, "", short).ErrorCode == 0 && login(lapsing, "", short).SessionLifetimeMillis > 0
	})
	if life := login(renewed, "", valid).SessionLifetimeMillis; life < 1_000_000 || life > 3_600_000 {
		t.Errorf("the session lasts %d ms", life)
	}
	request := kmsg.NewRequestFormatter().AppendRequest(nil, metadataRequest(), 1)
	n.eventually("the end of the session", func() bool {
		_, _ = lapsing.Write(request)
		_, err := lapsing.Read(make([]byte, 4096))
		return err != nil
	})
	renewed.metadata()
	wantCode(t, "re-authentication as another user", login(renewed, "", sign(key, "bob", time.Hour)).ErrorCode, kerr.SaslAuthenticationFailed)
	renewed.wantClosed()
}
