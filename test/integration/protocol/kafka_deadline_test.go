package protocol

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
)

func TestSilentKafkaConnection(t *testing.T) {
	t.Parallel()
	const grace, idle = 10 * time.Second, 10 * time.Minute
	for name, c := range map[string]struct {
		anonymous, clientAuth string // no clientAuth = no TLS
		limit                 time.Duration
	}{
		"anonymous":            {"iggy", "", idle},
		"anonymous with TLS":   {"iggy", config.ClientAuthNone, idle},
		"optional certificate": {"iggy", config.ClientAuthRequested, idle},
		"required certificate": {"iggy", config.ClientAuthRequired, grace},
		"SASL":                 {"", "", grace},
		"SASL with TLS":        {"", config.ClientAuthNone, grace},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				ca := testca.New(t, "ca")
				own := ca.Issue(pkix.Name{CommonName: "node"})
				s := f.StartStandalone(func(cfg *server.Config) {
					fleet.WithKafka(cfg)
					if cfg.Kafka.AnonymousUser = c.anonymous; c.clientAuth != "" {
						cfg.Kafka.TLS, cfg.Kafka.ClientAuth = config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile}, c.clientAuth
					}
					if c.clientAuth != "" && c.clientAuth != config.ClientAuthNone {
						cfg.Kafka.ClientCAFile = ca.CertFile
					}
				})
				k, began := &fleet.RawKafka{T: t, Dial: f.Dialer()}, time.Now()
				silent, late := k.Connect(s.Bound().Kafka), k.Connect(s.Bound().Kafka)
				if c.clientAuth != "" {
					late.Conn = tls.Client(late.Conn, ca.Client(own))
				}
				time.Sleep(c.limit - time.Second)
				late.Call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
				login := late.Call(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00iggy\x00iggy")})
				k.Want("a late login", login.(*kmsg.SASLAuthenticateResponse).ErrorCode, nil)
				_, _ = io.Copy(io.Discard, silent)
				if got := time.Since(began).Round(time.Second); got != c.limit {
					t.Errorf("closed after %v, want %v", got, c.limit)
				}
			})
		})
	}
}
