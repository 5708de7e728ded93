package kafka_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// securedNode is a server with named listeners, whose log a test can read.
type securedNode struct {
	t         *testing.T
	ca        *testca.Certificate
	root      *client.Client
	addresses map[string]string // by listener
	logFile   string
}

// startSecured starts a node whose main listener is anonymous. The defaults of the others require a certificate of n.ca.
func startSecured(t *testing.T, listeners ...config.KafkaListener) *securedNode {
	t.Parallel()
	n := &securedNode{t: t, ca: testca.New(t, "ca"), addresses: map[string]string{}, logFile: filepath.Join(t.TempDir(), "log")}
	own, c := n.ca.Issue(pkix.Name{CommonName: "node"}), server.DefaultConfig()
	c.Path, c.TCP.Address, c.Kafka.Address = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	c.HTTP.Enabled, c.QUIC.Enabled, c.WebSocket.Enabled = false, false, false
	c.Root.Username, c.Root.Password, c.Kafka.AnonymousUser = "root", "password", "root"
	c.Kafka.TLS.CertFile, c.Kafka.TLS.KeyFile = own.CertFile, own.KeyFile
	c.Kafka.ClientAuth, c.Kafka.ClientCAFile = config.ClientAuthRequired, n.ca.CertFile
	for _, l := range listeners {
		l.Address = testport.Reserve(t)
		n.addresses[l.Name], c.Kafka.Listeners = l.Address, append(c.Kafka.Listeners, l)
	}
	file := must(os.Create(n.logFile))
	t.Cleanup(func() { _ = file.Close() })
	log := slog.New(slog.NewJSONHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s := must(server.Start(t.Context(), c, server.WithLogger(log), server.WithHasher(credential.Config{Cheap: true})))
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	n.addresses["main"] = s.Bound().Kafka
	n.root = must(client.Connect(t.Context(), "iggy://root:password@"+s.Addr().String()))
	t.Cleanup(func() { _ = n.root.Close() })
	return n
}

func (n *securedNode) dial(listener string, c *tls.Config) *rawConn {
	conn := dial(n.t, n.addresses[listener])
	conn.Conn = tls.Client(conn.Conn, c)
	return conn
}

func (n *securedNode) as(name string, changes ...func(*x509.Certificate)) *tls.Config {
	return n.ca.Client(n.ca.Issue(pkix.Name{CommonName: name, OrganizationalUnit: []string{"apps"}}, changes...))
}

// awaitLog waits for a line with all the parts.
func (n *securedNode) awaitLog(parts ...string) {
	n.t.Helper()
	testwait.For(n.t, "a log line with "+strings.Join(parts, " and "), func() bool {
		return slices.ContainsFunc(strings.Split(string(must(os.ReadFile(n.logFile))), "\n"), func(line string) bool {
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
		})
	})
}

// served reports whether a request is answered.
func (c *rawConn) served() bool {
	_, _ = c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, metadataRequest(), 1))
	_, err := c.Read(make([]byte, 4096))
	return err == nil
}

func TestCertificateLogsInAsAnExternalUser(t *testing.T) {
	n := startSecured(t, config.KafkaListener{Name: "mutual", TLS: true, Mechanisms: []string{}})
	dial(t, n.addresses["main"]).mustCreate("orders", 1)
	name := strings.Repeat("billing", 9)
	certificate, user := n.as(name), "CN="+name+",OU=apps"
	c := n.dial("mutual", certificate)
	wantCode(t, "without permissions", c.produce("orders", batch(nil, "x")).ErrorCode, kerr.TopicAuthorizationFailed)
	n.awaitLog(`"msg":"login"`, user, `"mechanism":"certificate"`, `"listener":"mutual"`, `"failure":""`)
	must(0, n.root.UpdatePermissions(t.Context(), user, &wire.Permissions{Global: wire.GlobalPermissions{SendMessages: true}}))
	producer := must(kgo.NewClient(kgo.SeedBrokers(n.addresses["mutual"]), kgo.DialTLSConfig(certificate)))
	defer producer.Close()
	wantError(t, "franz-go", producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(), nil)

	handshake := call[*kmsg.SASLHandshakeResponse](n.dial("mutual", certificate), &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	wantCode(t, "SASL after a certificate", handshake.ErrorCode, kerr.IllegalSaslState)
	wantCode(t, "it has no password", dial(t, n.addresses["main"]).login(user, "password"), kerr.SaslAuthenticationFailed)

	must(0, n.root.UpdateUser(t.Context(), user, nil, new(wire.UserInactive)))
	if c.served() || n.dial("mutual", certificate).served() {
		t.Error("an inactive user is served")
	}
	n.awaitLog("credentials refused", user, "inactive")
}

func TestMismatchedSecurityProtocolIsLogged(t *testing.T) {
	for want, connect := range map[string]func(*securedNode){
		"requires TLS": func(n *securedNode) { dial(n.t, n.addresses["mutual"]).served() },
		"may not trust its certificate": func(n *securedNode) {
			n.dial("mutual", &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}).served()
		},
		"does not offer the SASL mechanism": func(n *securedNode) {
			call[*kmsg.SASLHandshakeResponse](n.dial("mutual", n.as("app")), &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		},
	} {
		t.Run(want, func(t *testing.T) {
			n := startSecured(t, config.KafkaListener{Name: "mutual", TLS: true, Mechanisms: []string{}})
			connect(n)
			n.awaitLog(`"level":"WARN"`, "mutual", want)
		})
	}
}

func TestRefusedCertificatesAreLogged(t *testing.T) {
	const rules = "RULE:^CN=(.*),OU=apps$/$1/L"
	n := startSecured(t, config.KafkaListener{Name: "mutual", TLS: true, Mechanisms: []string{}, PrincipalRules: rules})
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	for _, c := range []struct {
		client *tls.Config
		logged []string
	}{
		{n.as("old", expired), []string{"certificate expired at", "CN=old,OU=apps"}},
		{n.ca.Client(testca.New(t, "other").Issue(pkix.Name{CommonName: "stranger"})), []string{"untrusted", "CN=stranger"}},
		{n.ca.Client(n.ca.Issue(pkix.Name{CommonName: "a\nb"})), []string{"unmapped", `CN=a\nb`}},
		{n.ca.Client(nil), []string{"missing"}},
		{n.as("ROOT"), []string{"cannot log in as the root user"}},
		{n.as(strings.Repeat("x", 256)), []string{"has 256 bytes"}},
	} {
		for _, c.client.MaxVersion = range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			if n.dial("mutual", c.client.Clone()).served() {
				t.Errorf("%s: the client is served", c.logged)
			}
		}
		n.awaitLog(append(c.logged, "credentials refused", `"listener":"mutual"`)...)
	}
	if users := must(n.root.Users(t.Context())); len(users) != 1 {
		t.Errorf("refused logins have created users: %v", users)
	}
}

func TestClientCAsAreReloadedAlsoForResumedSessions(t *testing.T) {
	n := startSecured(t, config.KafkaListener{Name: "mutual", TLS: true, Mechanisms: []string{}})
	old, next := n.as("old"), testca.New(t, "the next CA")
	old.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	n.dial("mutual", old).metadata()
	if c := n.dial("mutual", old); !c.served() || !c.Conn.(*tls.Conn).ConnectionState().DidResume {
		t.Fatal("the session was not resumed")
	}
	must(0, os.Rename(next.CertFile, n.ca.CertFile))
	if n.dial("mutual", old).served() || !n.dial("mutual", n.ca.Client(next.Issue(pkix.Name{CommonName: "new"}))).served() {
		t.Error("the previous CA is still in use")
	}
}

func TestEachListenerHasItsOwnSettings(t *testing.T) {
	otherCA := testca.New(t, "other")
	own := otherCA.Issue(pkix.Name{CommonName: "node"})
	n := startSecured(t,
		config.KafkaListener{Name: "both", TLS: true, AnonymousUser: new("")},
		config.KafkaListener{Name: "optional", TLS: true, Mechanisms: []string{}, ClientAuth: "requested", AnonymousUser: new("guest")},
		config.KafkaListener{Name: "own", TLS: true, ClientAuth: "none", CertFile: own.CertFile, KeyFile: own.KeyFile},
		config.KafkaListener{Name: "scram", Mechanisms: []string{"SCRAM-SHA-512"}, AnonymousUser: new("")},
		config.KafkaListener{Name: "small", ConnectionsMax: new(int64(1))})
	must(n.root.CreateUser(t.Context(), wire.CreateUser{Username: "guest", Password: "password", Status: wire.UserActive}))

	if n.dial("both", n.as("app")).served() || n.dial("both", n.ca.Client(nil)).served() {
		t.Error("a certificate alone, or none, is enough on a listener with SASL")
	}
	c := n.dial("both", n.as("app"))
	wantCode(t, "SASL with a certificate", c.login("root", "password"), nil)
	c.mustCreate("created-as-root", 1)

	n.dial("optional", n.ca.Client(nil)).metadata()
	n.awaitLog(`"user":"guest"`, `"mechanism":"anonymous"`, `"listener":"optional"`)
	n.dial("optional", n.as("known")).metadata()
	n.awaitLog(`"user":"CN=known,OU=apps"`, `"mechanism":"certificate"`, `"listener":"optional"`)
	if n.dial("optional", n.ca.Client(own)).served() {
		t.Error("an untrusted certificate counts as none")
	}

	n.dial("own", otherCA.Client(nil)).metadata()

	offer := call[*kmsg.SASLHandshakeResponse](dial(t, n.addresses["scram"]), &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	if offer.ErrorCode == 0 || !slices.Equal(offer.SupportedMechanisms, []string{"SCRAM-SHA-512"}) || dial(t, n.addresses["scram"]).served() {
		t.Errorf("the SCRAM listener offers %v, or serves anonymous clients", offer.SupportedMechanisms)
	}

	first := dial(t, n.addresses["small"])
	if !first.served() || dial(t, n.addresses["small"]).served() || !dial(t, n.addresses["main"]).served() {
		t.Error("the limit of one connection does not hold, or holds on another listener")
	}
	_ = first.Close()
	testwait.For(t, "a free connection", func() bool { return dial(t, n.addresses["small"]).served() })
}
