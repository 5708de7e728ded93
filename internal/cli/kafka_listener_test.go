package cli

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// listenerRig runs commands on a Kafka listener of a node with an audit log.
type listenerRig struct {
	*whippettest.Server
	t                    *testing.T
	home, brokers, stdin string
}

func newListenerRig(t *testing.T, configure func(*server.Config)) *listenerRig {
	node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) {
		if c.Audit.File, c.Audit.Events = "audit.log", []string{"login", "denied", "admin", "access"}; configure != nil {
			configure(c)
		}
	}))
	return &listenerRig{Server: node, t: t, home: t.TempDir(), brokers: node.KafkaAddr(), stdin: "hello\n"}
}

func (r *listenerRig) exec(code int, want, line string) string {
	r.t.Helper()
	out, env := newLockedBuffer(), map[string]string{"WHIPPET_HOME": r.home, "WHIPPET_KEYRING": "off"}
	got := Run(r.t.Context(), Process{
		Args: strings.Fields(line), Stdin: strings.NewReader(r.stdin), Stdout: out, Stderr: out, Getenv: func(k string) string { return env[k] },
	})
	if got != code || !strings.Contains(out.String(), want) {
		r.t.Errorf("%s: exit code %d, want %d and %q:\n%s", line, got, code, want, out)
	}
	return out.String()
}

func (r *listenerRig) run(code int, want, line string) string {
	r.t.Helper()
	return r.exec(code, want, "--brokers "+r.brokers+" "+line)
}

func (r *listenerRig) root(want, line string) {
	r.t.Helper()
	r.exec(0, want, "--connect "+r.ConnectionString()+" "+line)
}

func (r *listenerRig) with(properties ...string) string {
	return " --command-config " + savedProperties(r.t, strings.Join(properties, "\n"))
}

// checkIdentity checks that some options act as a user without permissions, whom only ACLs allow anything.
func (r *listenerRig) checkIdentity(user, topic, options string) {
	r.t.Helper()
	r.run(1, "Unauthorized", "topic create "+topic+options)
	r.root("", fmt.Sprintf("acl add --allow-principal %s --operation all --topic %s --group %[2]s", user, topic))
	r.run(0, "", "topic create "+topic+options)
	r.run(0, "", "topic produce "+topic+options)
	r.run(0, "hello", "topic consume -n 1 "+topic+options)
	r.run(0, "", "group seek --to start "+topic+" --topic "+topic+options)
	r.run(1, "", "group seek --to start other --topic "+topic+options)
	r.run(1, "Unauthorized", "acl list"+options)
	r.root("", fmt.Sprintf("acl add --deny-principal %s --operation read,write,delete,alter --topic %s", user, topic))
	for _, command := range []string{"produce", "consume -n 1", "delete", "add-partitions --num 1", "trim-prefix -o end"} {
		r.run(1, "Unauthorized", "topic "+command+" "+topic+options)
	}
}

// checkAudit stops the node, and expects an event for each pattern, in which a space matches anything.
func (r *listenerRig) checkAudit(patterns ...string) {
	r.t.Helper()
	r.Stop()
	log, err := os.ReadFile(filepath.Join(r.Dir(), "audit.log"))
	for _, p := range patterns {
		if !regexp.MustCompile("(?i)" + strings.ReplaceAll(p, " ", ".*")).Match(log) {
			r.t.Errorf("no audit event matches %s (%v):\n%.3000s", p, err, log)
		}
	}
}

func TestKafkaListenerAnonymousRoot(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	r := newListenerRig(t, nil)
	for _, step := range [][2]string{
		{"topic create u --retention 1h -m 1GB --replication-factor 1 -c cleanup.policy=delete,compression.type=lz4,segment.bytes=2097152", ""},
		{"topic create t -p 2 -c retention.ms=1h", ""}, {"topic list", "t"}, {"topic produce t -k a", ""}, {"topic consume t -n 1", "hello"},
		{"topic consume t --offset :end", "hello"}, // with the check for open transactions
		{"topic add-partitions t --num 1", "Added"}, {"topic describe t", "retention.ms"}, {"group seek g --topic t --to start", ""},
		{"group list", "g"}, {"group describe g", "t"}, {"group delete g", ""}, {"topic trim-prefix t -o end", ""},
		{"acl add --allow-principal bob --operation read --topic t", ""}, {"acl list", "bob"}, {"acl remove --topic t --yes", ""},
		{"cluster info", r.brokers}, {"topic alter-config t --set max.message.bytes=200 --set message.timestamp.before.max.ms=60000", ""},
	} {
		if out := r.run(0, step[1], step[0]); strings.Contains(out, "Unauthorized") || strings.Contains(out, r.Addr()) {
			t.Errorf("%s:\n%s", step[0], out)
		}
	}
	for _, line := range []string{
		"user create eve secret", "user list", "pat create p", "stream create s", "stream delete kafka", "topic purge t", "stats",
		"cluster health", "message poll kafka t 0 --next --auto-commit", "offset set c kafka t 0 0 --kind consumer",
	} {
		r.run(1, "Without a login", line)
	}
	r.run(0, "", "user list -u iggy -p iggy")
	r.run(0, "", "topic produce t")
	r.stdin = strings.Repeat("x", 2000)
	r.run(1, "TooBig", "topic produce t")
	r.run(1, "TooBig", "topic produce t --compression zstd")
	r.stdin = `{"value":"old","timestamp":1600000000000}`
	r.run(1, "message.timestamp", "topic produce t -f json")
	r.run(0, "", "context create local")
	r.exec(0, "", "context use local")
	r.exec(0, "", "topic delete t")
	r.run(1, "not found", "topic describe t")
	r.checkAudit(`"denied" "iggy" anonymous "main" "kafka" CreateUser needs.a.login`, `"admin" anonymous "main" whippet-cli DeleteTopic`)

	r = newListenerRig(t, func(c *server.Config) { c.Kafka.AnonymousAdmin = true })
	r.run(0, "", "user create bob secret")
	r.run(1, "Unauthorized", "user token create lasting")
}

func TestKafkaListenerBehindAMappedPort(t *testing.T) {
	t.Parallel()
	address, advertised := testport.Reserve(t), testport.Reserve(t)
	r := newListenerRig(t, func(c *server.Config) {
		c.Kafka.Listeners = []config.KafkaListener{
			{Name: "outside", Address: address, Advertised: []string{advertised}, AnonymousUser: new("guest")},
		}
	})
	r.brokers = address
	r.root("", "user create guest secret")
	r.checkIdentity("guest", "t", "")
	for _, line := range []string{"cluster info --json", "cluster info --json -u iggy -p iggy", "cluster metadata --json -u iggy -p iggy"} {
		portOf := func(address string) string { return strings.TrimPrefix(address, "127.0.0.1") }
		out := r.run(0, portOf(advertised), line)
		for _, other := range []string{r.Addr(), r.KafkaAddr(), r.Bound().HTTP} {
			if strings.Contains(out, portOf(other)) {
				t.Errorf("%s names %s:\n%s", line, other, out)
			}
		}
	}
	r.run(1, "Unauthorized", "message poll kafka missing 0 --first")
	r.checkAudit(`"denied" "guest" anonymous "outside" "kafka" write`)
}

func TestKafkaListenerSASL(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	scramOnly := testport.Reserve(t)
	r := newListenerRig(t, func(c *server.Config) {
		c.Kafka.AnonymousUser, c.Kafka.Scram = "", true
		c.Kafka.Listeners = []config.KafkaListener{{Name: "scram", Address: scramOnly, Mechanisms: []string{"SCRAM-SHA-256"}}}
	})
	login := func(mechanism, password string) string {
		return r.with("sasl.mechanism="+mechanism, "sasl.username=app", "sasl.password="+password, "client.id=billing")
	}
	r.root("", "user create app secret")
	r.run(1, "requires a login", "topic list")
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "scram-sha-512"} {
		r.run(0, "", "topic list"+login(mechanism, "secret"))
		r.run(1, "Unauthorized", "acl list"+login(mechanism, "secret"))
		r.run(1, "invalid user name", "topic list"+login(mechanism, "wrong"))
	}
	r.checkIdentity("app", "t", login("SCRAM-SHA-512", "secret"))
	r.run(1, "no login sessions", "login -u app -p secret")
	r.brokers = scramOnly
	r.run(0, "", "topic list -u app -p secret")
	r.run(1, "offers SCRAM-SHA-256", "topic list"+login("PLAIN", "secret"))
	r.checkAudit(`"login" "app" plain "failure"`, `"access" "app" scram-sha-512 "main" "kafka" "billing"`, `"login" "app" "scram" "success"`)
}

func TestKafkaListenerCertificates(t *testing.T) {
	t.Parallel()
	ca, withSASL := testca.New(t, "ca"), testport.Reserve(t)
	r := newListenerRig(t, func(c *server.Config) {
		own := ca.Issue(pkix.Name{CommonName: "node"})
		c.Kafka.TLS = config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile}
		c.Kafka.AnonymousUser, c.Kafka.ClientAuth, c.Kafka.ClientCAFile, c.Kafka.Mechanisms = "", "required", ca.CertFile, []string{}
		c.Kafka.Listeners = []config.KafkaListener{{Name: "sasl", Address: withSASL, TLS: true, Mechanisms: []string{"PLAIN"}}}
	})
	trust := "security.protocol=SSL\nssl.ca.location=" + ca.CertFile
	issuedBy := func(ca *testca.Certificate) string {
		c := ca.Issue(pkix.Name{CommonName: "app"})
		return r.with(trust, "ssl.certificate.location="+c.CertFile, "ssl.key.location="+c.KeyFile)
	}
	r.checkIdentity("CN=app", "t", issuedBy(ca))
	r.run(1, "Unauthorized", "pat create p"+issuedBy(ca))
	r.run(1, "no SASL mechanism", "topic list -u iggy -p iggy"+issuedBy(ca))
	r.run(1, "valid client certificate", "topic list"+issuedBy(testca.New(t, "other")))
	r.run(1, "valid client certificate", "topic list"+r.with(trust))
	r.run(1, "only PEM keystores", "topic list"+r.with(trust, "ssl.keystore.location=app.p12"))
	r.run(1, "private CA", "topic list --tcp-reconnection-max-retries 0"+r.with("security.protocol=SSL"))
	r.root("", "acl remove --deny-principal CN=app --topic t --yes")
	r.run(0, "hello", "topic consume t -g t -n 1"+issuedBy(ca))
	r.brokers = withSASL // where the certificate is only verified
	r.run(1, "requires a login", "topic list"+issuedBy(ca))
	r.run(0, "", "user list -u iggy -p iggy"+issuedBy(ca))
	r.checkAudit(`"admin" "CN=app" certificate "main" CreateTopic`)
}

func TestKafkaListenerOAuth(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.MapClaims{"iss": "idp", "aud": "kafka", "sub": "app", "exp": time.Now().Add(time.Hour).Unix()}
	unsigned := jwt.NewWithClaims(jwt.SigningMethodRS256, claims)
	unsigned.Header["kid"] = "k"
	token, _ := unsigned.SignedString(key)
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if _, secret, _ := req.BasicAuth(); req.Method == http.MethodGet {
			_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"RSA","kid":"k","e":"AQAB","n":%q}]}`, base64.RawURLEncoding.EncodeToString(key.N.Bytes()))
		} else if secret == "secret" && req.FormValue("grant_type") == "client_credentials" {
			_, _ = fmt.Fprintf(w, `{"access_token":%q}`, token)
		} else {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer idp.Close()
	r := newListenerRig(t, func(c *server.Config) {
		c.HTTP.JWT.TrustedIssuers = []config.TrustedIssuer{{Issuer: "idp", JWKSURL: idp.URL, Audience: "kafka", UsernameClaim: "sub"}}
	})
	login := func(secret string) string {
		return r.with("sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url="+idp.URL,
			`sasl.jaas.config=OAuthBearerLoginModule required clientId="app" clientSecret="`+secret+`";`)
	}
	r.checkIdentity("app", "t", login("secret"))
	r.run(1, "401", "topic list"+login("wrong"))
	r.run(1, "Unauthorized", "pat create p --token "+token)
	r.run(1, "invalid user name", "topic list --token x"+token)
}
