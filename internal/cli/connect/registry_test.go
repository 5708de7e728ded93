package connect

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/wire"
)

func TestWhichRegistryGetsTheLogin(t *testing.T) {
	for name, c := range map[string]struct {
		kafka, clusterTLS, registryTLS, open bool
		cluster, mechanism                   string
		sent                                 bool
		problem                              string
	}{
		"Kafka listener":           {kafka: true, sent: true},
		"TLS":                      {clusterTLS: true, registryTLS: true, sent: true},
		"another cluster":          {kafka: true, open: true, cluster: "other", problem: "does not belong"},
		"possible tunnel":          {problem: "may be another server"},
		"tunnel, anonymous access": {open: true},
		"TLS only to the cluster":  {clusterTLS: true, problem: "no TLS"},
		"SCRAM":                    {kafka: true, mechanism: "SCRAM-SHA-256", problem: "no TLS"},
		"unknown authority":        {kafka: true, registryTLS: true, problem: "certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			var sent atomic.Bool
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set(registryclient.ClusterHeader, cmp.Or(c.cluster, "ours"))
				if _, password, _ := r.BasicAuth(); password == "secret" {
					sent.Store(true)
				} else if !c.open {
					w.WriteHeader(http.StatusUnauthorized)
				}
				_, _ = fmt.Fprint(w, "[]")
			}))
			defer server.Close()
			ca := filepath.Join(t.TempDir(), "ca.pem")
			if c.registryTLS {
				server.StartTLS()
				if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
					t.Fatal(err)
				}
			} else {
				server.Start()
			}
			p := Plan{Options: client.Options{Addresses: []string{server.Listener.Addr().String()}, Username: "alice", Password: "secret"}}
			p.in.File.mechanism = c.mechanism
			if c.clusterTLS {
				p.Options.TLS = &client.TLSOptions{CAFile: ca}
			}
			if p.Dialed = p.Options; c.kafka {
				p.Dialed = p.ForKafkaListener()
			}
			registry, err := p.DialRegistry(t.Context(), &wire.ClusterInfo{ID: "ours", SchemaRegistry: server.URL}, time.Minute)
			if err == nil {
				defer registry.Close()
				_, err = registry.Subjects(t.Context())
			}
			if sent.Load() != c.sent || !strings.Contains(fmt.Sprint(err), cmp.Or(c.problem, "<nil>")) {
				t.Errorf("login sent: %v, error: %v", sent.Load(), err)
			}
		})
	}
}
