package cluster

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

func securedListeners(c *server.Config) {
	c.Kafka.Enabled, c.Kafka.Scram = true, true
	c.TCP.TLS.Enabled, c.TCP.TLS.SelfSigned, c.Kafka.TLS.Enabled, c.Kafka.TLS.SelfSigned = true, true, true, true
}

func TestJoinWithWeakerClientSettingsIsRefused(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		peer := func(c *server.Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{fleet.HostOf(1) + ":18090"} }
		plain := func(c *server.Config) { c.Kafka.TLS.Enabled = false }
		f.Start(1, fleet.First, securedListeners)
		for want, change := range map[string]func(*server.Config){
			"kafka.tls.enabled: got false, but it is true on n1": plain,
			"tcp.tls.enabled: got false":                         func(c *server.Config) { c.TCP.TLS.Enabled = false },
			"kafka.scram: got false":                             func(c *server.Config) { c.Kafka.Scram = false },
			`kafka.anonymous_user: got "iggy"`:                   func(c *server.Config) { c.Kafka.AnonymousUser = "iggy" },
		} {
			f.Refused(2, want, peer, securedListeners, change)
		}
		f.Start(2, peer, securedListeners)
		f.Settle()
		f.Stop(2)
		f.Start(2, peer, securedListeners, plain) // a rolling restart can change the setting
		f.Settle()
		f.Wipe(2)
		f.Refused(2, "kafka.tls.enabled", peer, securedListeners, plain)
	})
}

func TestRestartWithOtherClientSettingsIsLoggedOnceByBothNodes(t *testing.T) {
	t.Parallel()
	var log strings.Builder // the handler serializes the writes
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Log = slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
		peer := func(c *server.Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{fleet.HostOf(1) + ":18090"} }
		f.Start(1, fleet.First, securedListeners)
		f.Start(2, peer, securedListeners)
		f.Settle()
		time.Sleep(3 * time.Second) // virtual: the nodes compare their settings
		f.Stop(2)
		f.Start(2, peer, securedListeners, func(c *server.Config) { c.Kafka.TLS.Enabled = false })
		f.Settle()
		time.Sleep(3 * time.Second)
	})
	for text, want := range map[string]int{
		"a setting differs between nodes":                                2,
		"on=1 key=kafka.tls.enabled value=true node=n2 node_value=false": 1,
		"on=2 key=kafka.tls.enabled value=false node=n1 node_value=true": 1,
	} {
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("%q was logged %d times, want %d:\n%s", text, got, want, &log)
		}
	}
}
