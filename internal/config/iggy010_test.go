package config

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	currentKey  = "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA="
	previousKey = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
)

// iggy010 has the keys that Iggy 0.10 added, with the defaults of its documentation.
const iggy010 = `
[[http.jwt.trusted_issuers]]
issuer = "https://id.example"
jwks_url = "https://id.example/keys"
audience = "log"
username = "agent"
[external_auth]
enabled = false
url = ""
timeout = "5 s"
max_concurrent_callouts = 64
[encryption]
key = "` + currentKey + `"
previous_keys = ["` + previousKey + `"]
retired_kek_fingerprints = []
[metadata]
change_log_resource_capacity = 65536
change_log_activity_capacity = 16384
[cluster]
default_replication_factor = "all"
[[cluster.nodes]]
name = "a"
ip = "127.0.0.1"
replica_id = 0
rack = "zone-a"
ports = { tcp = 1, tcp_replica = 2 }
[[cluster.nodes]]
name = "b"
ip = "127.0.0.1"
replica_id = 1
ports = { tcp = 3, tcp_replica = 4 }
`

func loadIggy010(t *testing.T, text string, environ ...string) (*Config, *Report, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, DefaultFile), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(Options{Dir: dir, Environ: append([]string{}, environ...)})
}

func TestIggy010FileLoads(t *testing.T) {
	c, report, err := loadIggy010(t, iggy010)
	if err != nil {
		t.Fatal(err)
	}
	for _, note := range report.Notes {
		if note.Level >= slog.LevelWarn {
			t.Errorf("warning %+v", note)
		}
	}
	if keys, err := c.Crypt.Keys(); err != nil || len(keys) != 2 || keys[0][0] != 1 || keys[1][0] != 0 {
		t.Errorf("keys %x, %v", keys, err)
	}
	rendered, err := c.Render(Bound{})
	if err != nil || strings.Contains(string(rendered)+c.Show(), previousKey) {
		t.Fatalf("a key is shown, or %v", err)
	}
	if c, _, err = loadIggy010(t, string(rendered)); err != nil {
		t.Fatal(err)
	}
	if c.HTTP.JWT.TrustedIssuers[0].Username != "agent" || c.Cluster.Nodes[0].Rack != "zone-a" {
		t.Errorf("issuers %+v, nodes %+v", c.HTTP.JWT.TrustedIssuers, c.Cluster.Nodes)
	}
}

func TestIggy010KeysAreRefusedWithTheReason(t *testing.T) {
	for variable, want := range map[string]string{
		"IGGY_CLUSTER_DEFAULT_REPLICATION_FACTOR=2":                 "",
		"IGGY_CLUSTER_DEFAULT_REPLICATION_FACTOR=3":                 "",
		"IGGY_CLUSTER_DEFAULT_REPLICATION_FACTOR=0":                 "all, or an integer from 1 to 255",
		"IGGY_CLUSTER_DEFAULT_REPLICATION_FACTOR=most":              "all, or an integer from 1 to 255",
		"IGGY_EXTERNAL_AUTH_ENABLED=true":                           "callout is not implemented",
		"IGGY_ENCRYPTION_RETIRED_KEK_FINGERPRINTS=39e4f0f95c3693c7": "keep an old key in encryption.previous_keys",
		"IGGY_ENCRYPTION_PREVIOUS_KEYS=short":                       "got ******, expected 32 bytes in base64",
		"IGGY_ENCRYPTION_KEY=,":                                     "needs a current key",
		"IGGY_HTTP_JWT_TRUSTED_ISSUERS_0_USER_ID=1":                 "give one of the two",
		"IGGY_HTTP_JWT_TRUSTED_ISSUERS_0_USERNAME=x":                "a user name of 3 to 50 bytes",
	} {
		if _, _, err := loadIggy010(t, iggy010, variable); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", variable, err, want)
		}
	}
}

func TestVariablesAreListed(t *testing.T) {
	names := Variables()
	for _, want := range []string{
		"IGGY_TCP_ADDRESS", "IGGY_ROOT_PASSWORD", "IGGY_CLUSTER_NODES_<N>_PORTS_TCP", "IGGY_CLUSTER_NODES_<N>_ADVERTISED_ADDRESSES_<N>_ADDRESS",
	} {
		if !slices.Contains(names, want) {
			t.Errorf("%s is missing", want)
		}
	}
}
