package server

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func securedListeners(c *Config) {
	c.Kafka.Enabled, c.Kafka.Scram = true, true
	c.TCP.TLS.Enabled, c.TCP.TLS.SelfSigned, c.Kafka.TLS.Enabled, c.Kafka.TLS.SelfSigned = true, true, true, true
}

func TestJoinWithWeakerClientSettingsIsRefused(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		peer := func(c *Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{hostOf(1) + ":18090"} }
		plain := func(c *Config) { c.Kafka.TLS.Enabled = false }
		f.start(1, first, securedListeners)
		for want, change := range map[string]func(*Config){
			"kafka.tls.enabled: got false, but it is true on n1": plain,
			"tcp.tls.enabled: got false":                         func(c *Config) { c.TCP.TLS.Enabled = false },
			"kafka.scram: got false":                             func(c *Config) { c.Kafka.Scram = false },
			`kafka.anonymous_user: got "iggy"`:                   func(c *Config) { c.Kafka.AnonymousUser = "iggy" },
		} {
			f.refused(2, want, peer, securedListeners, change)
		}
		f.start(2, peer, securedListeners)
		f.settle()
		f.stop(2)
		f.start(2, peer, securedListeners, plain) // a rolling restart can change the setting
		f.settle()
		f.wipe(2)
		f.refused(2, "kafka.tls.enabled", peer, securedListeners, plain)
	})
}

func TestRestartWithOtherClientSettingsIsLoggedOnceByBothNodes(t *testing.T) {
	t.Parallel()
	var log strings.Builder // the handler serializes the writes
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.log = slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
		peer := func(c *Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{hostOf(1) + ":18090"} }
		f.start(1, first, securedListeners)
		f.start(2, peer, securedListeners)
		f.settle()
		time.Sleep(3 * time.Second) // virtual: the nodes compare their settings
		f.stop(2)
		f.start(2, peer, securedListeners, func(c *Config) { c.Kafka.TLS.Enabled = false })
		f.settle()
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
