package server

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestInvalidRenewalKeepsTheWorkingCertificate(t *testing.T) {
	valid := testca.ValidBetween(0, time.Hour)
	for name, tc := range map[string]struct {
		change                        func(*x509.Certificate)
		otherCA, forPeers, forClients bool
	}{
		"valid":            {change: valid, forPeers: true, forClients: true},
		"only for servers": {change: testca.OnlyUsage(x509.ExtKeyUsageServerAuth), forClients: true},
		"only for clients": {change: testca.OnlyUsage(x509.ExtKeyUsageClientAuth), forPeers: true},
		"expired":          {change: testca.ValidBetween(-time.Hour, -time.Minute)},
		"not yet valid":    {change: testca.ValidBetween(time.Minute, time.Hour)},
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
				testca.RenewFiles(t, old, ca.Issue(pkix.Name{CommonName: "new"}, tc.change))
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
		ca := testca.New(t, "root").Issue(pkix.Name{CommonName: "ca"}, testca.AsCA, testca.ValidBetween(0, 20*day))
		own := ca.Issue(pkix.Name{CommonName: "node"}, testca.ValidBetween(0, 365*day))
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
