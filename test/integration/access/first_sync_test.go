package access

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A node restarts with metadata from before a revocation that it had applied. Until it has caught up, it serves only root and metrics.
func TestRestartedNodeDoesNotServeByRevokedPermissions(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		start := func(i int) {
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka, func(c *server.Config) { c.HTTP.Enabled = true })
		}
		for i := 1; i <= 3; i++ {
			start(i)
		}
		f.AwaitReady()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateUser(ctx, wire.CreateUser{Username: "tenant", Password: "password", Status: wire.UserActive,
				Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ReadStreams: true, ReadServers: true}}})
			return err
		})
		const tenantLogin = `{"username": "tenant", "password": "password"}`
		_, tenant := f.CallHTTP(3, "POST", "/users/login", "", tenantLogin)

		f.Stop(3)
		old := f.Disks[3].KillClone()
		start(3)
		f.AwaitReady()
		f.With(3, func(ctx context.Context, c *client.Client) error { return c.UpdatePermissions(ctx, "tenant", nil) })
		f.CreateTopic(3)
		f.Stop(3)
		f.Disks[3] = old
		f.CutLinks(true, 3, 1, 2)
		start(3)

		kafka := f.KafkaClient(3, kgo.SASL(plain.Auth{User: "tenant", Pass: "password"}.AsMechanism()))
		defer kafka.Close()
		metadata := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, err := kafka.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
			return err
		}
		if metadata() == nil {
			t.Error("a Kafka client was served")
		}
		_, root := f.CallHTTP(3, "POST", "/users/login", "", `{"username": "iggy", "password": "iggy"}`)
		for _, c := range []struct {
			method, path, token, body string
			want                      int
		}{
			{"GET", "/streams", tenant, "", http.StatusServiceUnavailable},
			{"POST", "/users/login", "", tenantLogin, http.StatusServiceUnavailable},
			{"POST", "/users/refresh-token", "", `{"token": "` + tenant + `"}`, http.StatusServiceUnavailable},
			{"GET", "/metrics", tenant, "", http.StatusOK},
			{"GET", "/streams/s/topics/t", root, "", http.StatusServiceUnavailable},
			{"GET", "/streams/s/topics/t/consumer-offsets?consumer_id=c", root, "", http.StatusServiceUnavailable},
			{"GET", "/cluster/info", root, "", http.StatusOK},
		} {
			if status, _ := f.CallHTTP(3, c.method, c.path, c.token, c.body); status != c.want {
				t.Errorf("%s %s: status %d, want %d", c.method, c.path, status, c.want)
			}
		}

		f.CutLinks(false, 3, 1, 2)
		f.AwaitReady()
		if status, _ := f.CallHTTP(3, "GET", "/streams", tenant, ""); status != http.StatusForbidden {
			t.Errorf("after catching up: status %d", status)
		}
		if err := metadata(); err != nil {
			t.Errorf("after catching up: %v", err)
		}

		// The old volume has got a new identity, and the node must stay ready once that is recorded.
		f.Await("the new identity", func() bool {
			directory := f.Running[3].Host.Identity().Directory
			return f.Entry(3, "n3").Directory == wire.GetU128(directory[:])
		})
		if status, _ := f.CallHTTP(3, "GET", "/streams", root, ""); status != http.StatusOK {
			t.Errorf("with the new identity: status %d", status)
		}
	})
}
