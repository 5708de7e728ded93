package server

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// writeBundle gives the file the virtual time.
func writeBundle(t *testing.T, file string, certs ...*testca.Certificate) {
	t.Helper()
	var text []byte
	for _, c := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw})...)
	}
	if err := errors.Join(os.WriteFile(file, text, 0o600), os.Chtimes(file, time.Now(), time.Now())); err != nil {
		t.Fatal(err)
	}
}

func TestListenerRefusesOnlyRenewalsThatClientsReject(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		type chain = []*testca.Certificate
		root, other, subject := testca.New(t, "root"), testca.New(t, "other"), pkix.Name{CommonName: "intermediate"}
		mid, newMid := root.Issue(subject, testca.AsCA, testca.ValidBetween(0, time.Hour)), root.Issue(subject, testca.AsCA)
		expired := root.Issue(pkix.Name{CommonName: "expired"}, testca.AsCA, testca.ValidBetween(-time.Hour, -time.Minute))
		crossSigned := expired.Issue(subject, testca.AsCA)
		leaf := func(ca *testca.Certificate, names ...string) *testca.Certificate {
			return ca.Issue(pkix.Name{CommonName: "node"}, func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = names, nil })
		}
		const host = "kafka.example.com"
		for name, tc := range map[string]struct {
			next    chain
			refusal string
		}{
			"fewer names":             {chain{leaf(mid, host), mid}, ""},
			"a wildcard":              {chain{leaf(mid, "*.example.com"), mid}, ""},
			"a new intermediate":      {chain{leaf(newMid, host), newMid}, ""},
			"signed by the root":      {chain{leaf(root, host)}, ""},
			"another CA":              {chain{leaf(other, host)}, ""},
			"expired cross-signature": {chain{leaf(crossSigned, host), crossSigned, expired}, ""},
			"no names":                {chain{leaf(mid), mid}, "no host in subjectAltName"},
			"another host":            {chain{leaf(mid, "alias"), mid}, "advertised host " + host},
			"no intermediate":         {chain{leaf(mid, host)}, "lacks the intermediate"},
			"expired intermediate":    {chain{leaf(expired, host), expired}, "has expired"},
		} {
			old, s := leaf(mid, host, "alias"), &Server{log: slog.New(slog.DiscardHandler), self: 1, cfg: new(Config)}
			writeBundle(t, old.CertFile, old, mid, root)
			listener := config.KafkaListener{TLS: true, CertFile: old.CertFile, KeyFile: old.KeyFile, Advertised: []string{host + ":9092"}}
			s.ports.kafka = []kafkaPort{{config: listener}}
			secure, err := (&kafkaSecurer{s: s}).serverCertificate(listener)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			writeBundle(t, tc.next[0].CertFile, tc.next...)
			testca.RenewFiles(t, old, tc.next[0])
			s.certificates.check(s.log)
			presented, _ := secure.GetCertificate(nil)
			got, kept := s.certificates.statuses()[0], presented.Leaf.Equal(old.Leaf)
			if kept != (tc.refusal != "") || kept != (got.Problem != "") || !strings.Contains(got.Problem, tc.refusal) {
				t.Errorf("%s: kept the old certificate = %v, %+v", name, kept, got)
			} else if kept && !got.Expiry.Equal(mid.Leaf.NotAfter) {
				t.Errorf("%s: it expires at %v, want the expiry of its intermediate", name, got.Expiry)
			}
		}
	})
}

func TestDoubtfulRenewalIsLoadedWithAWarning(t *testing.T) {
	for name, tc := range map[string]struct {
		names             string
		bundled           int
		expired, wrongKey bool
		refusal, warning  string
	}{
		"unchanged":              {names: "node alias", bundled: 2},
		"another host":           {names: "other", bundled: 2, refusal: "advertised host node"},
		"only the alias":         {names: "alias", bundled: 2, warning: "advertised host node"},
		"shorter chain":          {names: "node", bundled: 1, warning: "shorter chain"},
		"bare after expiry":      {names: "node", expired: true, warning: "lacks the intermediate"},
		"wrong key after expiry": {names: "node", expired: true, wrongKey: true, refusal: "is refused"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			long := testca.ValidBetween(0, 2*expiryNotice)
			upper := testca.New(t, "root").Issue(pkix.Name{CommonName: "upper"}, testca.AsCA, long)
			lower := upper.Issue(pkix.Name{CommonName: "lower"}, testca.AsCA, long)
			issue := func(names string, bundled int, validity func(*x509.Certificate)) *testca.Certificate {
				leaf := lower.Issue(pkix.Name{}, validity, func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = strings.Fields(names), nil })
				writeBundle(t, leaf.CertFile, []*testca.Certificate{leaf, lower, upper}[:1+bundled]...)
				return leaf
			}
			old, next := issue("node alias", 2, testca.ValidBetween(0, time.Hour)), issue(tc.names, tc.bundled, long)
			s := &Server{log: slog.New(slog.DiscardHandler), cfg: &Config{AdvertisedAddress: "node"}}
			secure, err := s.tlsOf("tcp.tls", config.TLS{Enabled: true, CertFile: old.CertFile, KeyFile: old.KeyFile})
			if err != nil {
				t.Fatal(err)
			}
			if time.Sleep(time.Second); tc.expired {
				time.Sleep(time.Hour)
			}
			if tc.wrongKey {
				next.KeyFile = upper.KeyFile
			}
			testca.RenewFiles(t, old, next)
			s.certificates.check(s.log)
			presented, _ := secure.GetCertificate(nil)
			got, kept := s.certificates.statuses()[0], presented.Leaf.Equal(old.Leaf)
			says := func(text, want string) bool { return (text == "") == (want == "") && strings.Contains(text, want) }
			if kept != (tc.refusal != "") || !says(got.Problem, tc.refusal) || !kept && !says(got.Warning, tc.warning) {
				t.Errorf("%s: kept the old certificate = %v, %+v", name, kept, got)
			}
			time.Sleep(doubtPeriod)
			if s.certificates.check(s.log); !kept && s.certificates.statuses()[0].Warning != "" {
				t.Errorf("%s: the warning stays: %+v", name, s.certificates.statuses())
			}
		})
	}
}

func TestCAChangesInAnyOrderWithoutRejectingTheOwnCertificate(t *testing.T) {
	for order, refusedStep := range map[string]int{
		"append renew remove": -1, "remove renew": 0, "renew remove": 0, "renew append remove": 0, "append remove renew": 1,
	} {
		virtualtime.Test(t, func(t *testing.T) {
			oldCA, newCA, s := testca.New(t, "old"), testca.New(t, "new"), &Server{log: slog.New(slog.DiscardHandler), cfg: new(Config)}
			own, caFile := oldCA.Issue(pkix.Name{CommonName: "node"}), filepath.Join(t.TempDir(), "ca.crt")
			writeBundle(t, caFile, oldCA)
			_, peer, peerErr := s.peerTLS(config.ClusterTLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile, CAFile: caFile})
			listener, err := s.tlsOf("tcp.tls", config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile})
			if err := errors.Join(peerErr, err); err != nil {
				t.Fatal(err)
			}
			accepts := func(leaf *x509.Certificate) bool {
				return peer.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}) == nil
			}
			for i, step := range strings.Fields(order) {
				switch time.Sleep(reloadRetry); step {
				case "append":
					writeBundle(t, caFile, oldCA, newCA)
				case "remove":
					writeBundle(t, caFile, newCA)
				case "renew":
					testca.RenewFiles(t, own, newCA.Issue(pkix.Name{CommonName: "node"}))
				}
				s.certificates.check(s.log)
				toPeers, _ := peer.GetClientCertificate(nil)
				toClients, _ := listener.GetCertificate(nil)
				got := s.certificates.statuses()[0]
				if !accepts(toPeers.Leaf) || !toClients.Leaf.Equal(toPeers.Leaf) || (got.Problem != "") != (i == refusedStep) {
					t.Errorf("%s, after %s: peers get %s, clients get %s, %+v", order, step, toPeers.Leaf.Issuer, toClients.Leaf.Issuer, got)
				}
			}
			if accepts(own.Leaf) {
				t.Errorf("%s: the old CA is still trusted", order)
			}
		})
	}
}
