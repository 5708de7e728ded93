package server

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func onlyUsage(usage x509.ExtKeyUsage) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
}

func validBetween(from, to time.Duration) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.NotBefore, c.NotAfter = time.Now().Add(from), time.Now().Add(to) }
}

// renewFiles replaces the files of old. In virtual time, their modification time then differs from the real one that they had.
func renewFiles(t *testing.T, old, renewed *testca.Certificate) {
	t.Helper()
	if err := errors.Join(os.Rename(renewed.CertFile, old.CertFile), os.Rename(renewed.KeyFile, old.KeyFile),
		os.Chtimes(old.CertFile, time.Now(), time.Now())); err != nil {
		t.Fatal(err)
	}
}

func TestInvalidRenewalKeepsTheWorkingCertificate(t *testing.T) {
	valid := validBetween(0, time.Hour)
	for name, tc := range map[string]struct {
		change                        func(*x509.Certificate)
		otherCA, forPeers, forClients bool
	}{
		"valid":            {change: valid, forPeers: true, forClients: true},
		"only for servers": {change: onlyUsage(x509.ExtKeyUsageServerAuth), forClients: true},
		"only for clients": {change: onlyUsage(x509.ExtKeyUsageClientAuth), forPeers: true},
		"expired":          {change: validBetween(-time.Hour, -time.Minute)},
		"not yet valid":    {change: validBetween(time.Minute, time.Hour)},
		"another CA":       {change: valid, otherCA: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				ca, s := testca.New(t, "ca"), &Server{log: slog.New(slog.DiscardHandler), cfg: new(Config)}
				old := ca.Issue(pkix.Name{CommonName: "old"})
				_, peer, peerErr := s.peerTLS(config.ClusterTLS{Enabled: true, CertFile: old.CertFile, KeyFile: old.KeyFile, CAFile: ca.CertFile})
				listener, err := s.tlsOf("tcp.tls", config.TLS{Enabled: true, CertFile: old.CertFile, KeyFile: old.KeyFile})
				if err := errors.Join(peerErr, err); err != nil {
					t.Fatal(err)
				}
				if tc.otherCA {
					ca = testca.New(t, "other")
				}
				renewFiles(t, old, ca.Issue(pkix.Name{CommonName: "new"}, tc.change))
				toPeers, _ := peer.GetClientCertificate(nil)
				toClients, _ := listener.GetCertificate(nil)
				if toPeers.Leaf.Equal(old.Leaf) == tc.forPeers || toClients.Leaf.Equal(old.Leaf) == tc.forClients {
					t.Errorf("peers get %s, and clients get %s", toPeers.Leaf.Subject, toClients.Leaf.Subject)
				}
				s.certificates.check(s.log)
				if got := s.certificates.statuses(); (got[0].Problem == "") != tc.forPeers || (got[1].Problem == "") != tc.forClients {
					t.Errorf("%+v", got)
				}
			})
		})
	}
}

func TestPeerCertificateExpiresWithItsCA(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		var log strings.Builder
		s := &Server{log: slog.New(slog.NewTextHandler(&log, nil))}
		ca := testca.New(t, "root").Issue(pkix.Name{CommonName: "ca"}, testca.AsCA, validBetween(0, 20*day))
		own := ca.Issue(pkix.Name{CommonName: "node"}, validBetween(0, 365*day))
		files := config.ClusterTLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile, CAFile: ca.CertFile}
		if _, _, err := s.peerTLS(files); err != nil {
			t.Fatal(err)
		}
		for week, want := range []struct{ warning, problem bool }{{}, {warning: true}, {warning: true}, {problem: true}, {problem: true}} {
			s.certificates.check(s.log)
			got := s.certificates.statuses()[0]
			if !got.Expiry.Equal(ca.Leaf.NotAfter) || (got.Warning != "") != want.warning || (got.Problem != "") != want.problem {
				t.Errorf("week %d: %+v", week, got)
			}
			time.Sleep(7 * day)
		}
		if strings.Count(log.String(), "\n") != 2 {
			t.Errorf("want one warning and one error:\n%s", &log)
		}
	})
}

func TestHealthReportsTheCertificateOfAnotherNode(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		forAYear, subject := validBetween(-time.Hour, 365*24*time.Hour), pkix.Name{CommonName: "node"}
		ca := testca.New(t, "root").Issue(pkix.Name{CommonName: "ca"}, testca.AsCA, forAYear)
		using := func(cert *testca.Certificate) func(*Config) {
			return func(c *Config) {
				c.Cluster.AuthEnabled, c.Cluster.Secret = true, strings.Repeat("s", 32)
				c.Cluster.TLS = config.ClusterTLS{Enabled: true, CertFile: cert.CertFile, KeyFile: cert.KeyFile, CAFile: ca.CertFile}
			}
		}
		check := func(healthy bool) {
			t.Helper()
			time.Sleep(2 * lookEvery)
			f.with(1, func(ctx context.Context, c *client.Client) error {
				info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
				if err != nil {
					return err
				}
				h := schema.ClusterHealthOf(info)
				if h.Healthy != healthy ||
					!strings.Contains(caseOf(h, "certificate").Text, "n2: the certificate of cluster.tls is valid only until") {
					t.Errorf("want healthy = %v, and a warning: %+v", healthy, h)
				}
				return nil
			})
		}
		second := ca.Issue(subject)
		f.start(1, first, using(ca.Issue(subject, forAYear)))
		f.start(2, using(second), func(c *Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{hostOf(1) + ":18090"} })
		f.settle()
		check(true)
		renewFiles(t, second, ca.Issue(subject, onlyUsage(x509.ExtKeyUsageServerAuth)))
		check(false)
		renewFiles(t, second, ca.Issue(subject))
		check(true)
		renewFiles(t, second, ca.Issue(subject, forAYear))
		f.expectDiagnosis(2*lookEvery, "two_voters")
	})
}
