package server

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"time"

	"github.com/whippetmq/whippet/internal/auth/principal"
	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/gateway/kafka"
)

// kafkaSecurer applies the security settings to Kafka's listeners.
type kafkaSecurer struct {
	s      *Server
	shared *tls.Config // of kafka.tls, so that all listeners without a certificate of their own present the same one
}

// secure sets how the clients of a listener log in, and adds TLS if that is on.
func (k *kafkaSecurer) secure(l *kafka.Listener, c config.KafkaListener) error {
	security := k.s.cfg.KafkaSecurityOf(c)
	l.Mechanisms, l.AnonymousUser, l.MaxConnections = security.Mechanisms, security.AnonymousUser, security.ConnectionsMax
	if !c.TLS {
		return nil
	}
	secure, err := k.serverCertificate(c)
	if err == nil && security.ClientAuth != config.ClientAuthNone {
		secure, err = k.verifyClients(secure, security, l.Name)
	}
	if err == nil && security.CertificatesLogIn() {
		l.Principals, err = principal.ParseRules(security.PrincipalRules)
	}
	if err != nil {
		return fmt.Errorf("the Kafka listener %q: %w", l.Name, err)
	}
	l.Listener = tls.NewListener(socket.Gather(l.Listener), k.s.hasher.Queue().LimitHandshakes(secure))
	l.RequiresCertificate = security.ClientAuth == config.ClientAuthRequired
	return nil
}

func (k *kafkaSecurer) serverCertificate(c config.KafkaListener) (secure *tls.Config, err error) {
	rules := listenerRules(func() []string { return k.advertisedHosts(c.CertFile) })
	if c.CertFile != "" {
		return k.s.tlsFor("kafka.listeners."+c.Name, config.TLS{Enabled: true, CertFile: c.CertFile, KeyFile: c.KeyFile}, rules)
	}
	if k.shared == nil {
		certificate := k.s.cfg.Kafka.TLS
		certificate.Enabled = true
		k.shared, err = k.s.tlsFor("kafka.tls", certificate, rules)
	}
	return k.shared, err
}

// advertisedHosts returns this node's hosts on the listeners that present a certificate file; "" = that of kafka.tls.
func (k *kafkaSecurer) advertisedHosts(certFile string) (hosts []string) {
	for _, p := range k.s.ports.kafka {
		if !p.config.TLS || p.config.CertFile != certFile {
			continue
		}
		for _, n := range k.s.kafkaNodes(p, netip.Addr{}) {
			if n.ID == int32(k.s.self-1) {
				hosts = append(hosts, n.Host)
			}
		}
	}
	return hosts
}

// verifyClients returns a configuration that asks for client certificates. Each handshake uses the current content of the CA file.
func (k *kafkaSecurer) verifyClients(base *tls.Config, security config.KafkaSecurity, listener string) (*tls.Config, error) {
	file := security.ClientCAFile
	roots, err := k.s.authorities("client_ca_file of "+listener, file)
	if err != nil {
		return nil, fmt.Errorf("client_ca_file: %w", err)
	}
	return &tls.Config{MinVersion: base.MinVersion, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		// ClientCAs only tells a client with several certificates which to send. VerifyConnection decides, also for resumed sessions.
		c := base.Clone()
		c.ClientAuth, c.ClientCAs = tls.RequestClientCert, roots.current()
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) == 0 && security.ClientAuth == config.ClientAuthRequested {
				return nil
			}
			return principal.Verify(cs.PeerCertificates, c.ClientCAs, time.Now())
		}
		return c, nil
	}}, nil
}
