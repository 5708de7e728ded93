package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"time"

	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/config"
)

// tlsOf makes the TLS configuration of a listener; nil when it is off.
func (s *Server) tlsOf(key string, c config.TLS) (*tls.Config, error) {
	rules := listenerRules(s.advertisedHosts)
	rules.anyName = true
	return s.tlsFor(key, c, rules)
}

// advertisedHosts returns the host that the roster has for this node, unless that is only a bind address.
func (s *Server) advertisedHosts() []string {
	if s.cfg.Cluster.Enabled {
		for _, n := range s.mesh.Listed() {
			if int(n.ReplicaID) == int(s.self-1) {
				return []string{n.HostFor(netip.Addr{})}
			}
		}
	} else if s.cfg.AdvertisedAddress != "" {
		return []string{s.cfg.AdvertisedAddress}
	}
	return nil
}

// tlsFor is tlsOf for a certificate that the other side verifies by rules, or not at all if they are nil.
func (s *Server) tlsFor(key string, c config.TLS, rules *certificateRules) (*tls.Config, error) {
	if !c.Enabled {
		return nil, nil
	}
	if c.SelfMade() {
		cert, err := loopbackCertificate()
		if err != nil {
			return nil, fmt.Errorf("%s.self_signed: %w", key, err)
		}
		return &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}, nil
	}
	cert, err := newReloader(s.log, key, func() (*tls.Certificate, error) {
		return textfile.KeyPair(c.CertFile, c.KeyFile)
	}, c.CertFile, c.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("%s.cert_file, %s.key_file: %w", key, key, err)
	}
	if rules != nil {
		s.certificates.add(cert, rules)
	}
	return &tls.Config{
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return cert.current(), nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert.current(), nil },
		MinVersion:           tls.VersionTLS12,
	}, nil
}

// secured adds TLS to a listener when it is on.
func (s *Server) secured(ln net.Listener, key string, c config.TLS) (net.Listener, error) {
	secure, err := s.tlsOf(key, c)
	if secure == nil {
		return ln, err
	}
	return tls.NewListener(socket.Gather(ln), s.hasher.Queue().LimitHandshakes(secure)), nil
}

// loopbackCertificate is valid for a year and for this run only.
func loopbackCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return tls.Certificate{}, err
	}
	now := time.Now()
	t := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: config.TemporaryCertificateName},
		NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(1, 0, 0),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// peerTLS makes both sides' configuration of the link between nodes; nil when it
// is off. With ca_file both sides must present a certificate of that authority;
// which node it is, the hello proves, so host names do not count. Without it the
// link is only encrypted, and the shared secret keeps strangers out; Usable has seen
// to it that this was asked for.
func (s *Server) peerTLS(c config.ClusterTLS) (server, client *tls.Config, err error) {
	if !c.Enabled {
		return nil, nil, nil
	}
	var rules *certificateRules
	if c.CAFile != "" {
		roots, err := s.authorities("cluster.tls.ca_file", c.CAFile)
		if err != nil {
			return nil, nil, fmt.Errorf("cluster.tls.ca_file: %w", err)
		}
		rules = &certificateRules{usage: x509.ExtKeyUsageClientAuth, purpose: "client authentication between nodes", roots: roots}
	}
	own := config.TLS{Enabled: true, SelfSigned: c.SelfSigned, CertFile: c.CertFile, KeyFile: c.KeyFile}
	server, err = s.tlsFor("cluster.tls", own, rules)
	if err != nil {
		return nil, nil, err
	}
	client = &tls.Config{ // see VerifyConnection
		MinVersion: tls.VersionTLS12, Certificates: server.Certificates, GetClientCertificate: server.GetClientCertificate,
		InsecureSkipVerify: true,
	}
	if rules == nil {
		return server, client, nil
	}
	roots := rules.roots
	// ClientCAs and RootCAs would be fixed for the life of the process. VerifyConnection also runs for resumed sessions.
	server.ClientAuth = tls.RequireAnyClientCert
	server.VerifyConnection = func(cs tls.ConnectionState) error { return verifyPeer(cs, roots.current(), x509.ExtKeyUsageClientAuth) }
	client.VerifyConnection = func(cs tls.ConnectionState) error { return verifyPeer(cs, roots.current(), x509.ExtKeyUsageAny) }
	return server, client, nil
}

// authorities loads a CA file, and again whenever it changes.
func (s *Server) authorities(key, file string) (*reloader[*x509.CertPool], error) {
	return newReloader(s.log, key, func() (*x509.CertPool, error) { return textfile.Authorities(file) }, file)
}

// verifyPeer checks that the peer's certificate chain leads to one of the roots.
func verifyPeer(cs tls.ConnectionState, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("tls: the peer sent no certificate")
	}
	_, err := verifyChain(cs.PeerCertificates, roots, usage)
	return err
}

// verifyChain returns the valid paths from the first certificate to the roots.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	return chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}})
}
