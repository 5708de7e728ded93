package config

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
)

// iggyNext has keys of Iggy 0.10.0 and of its next release, with their defaults: one of each kind of value, and all that can be refused.
const iggyNext = `
message_bus.client_request_queue_bytes_max = "256 MiB"
message_bus.client_write_stall_timeout = "30 s"
sharding.poll_completion_capacity = 1024
sharding.partition_io_capacity = 16
metadata.journal_slots = 65536
partition.checkpoint_max_delay = "5 min"
node.free_space_reserve = "1 GiB"
ipc.enabled = true
tcp.tls.client_auth = { mode = "disabled", ca_file = "" }
http.oidc = { enabled = false, client_secret = "", scopes = ["openid", "email", "profile"], required_claims = {} }
cluster.tls.voter_certificate_sha256 = []
cluster.migration.attestation_key_file = ""
cluster.overload.window = "10s"
cluster.join = { enabled = false, seeds = [], operation_id = 0, endpoint = "", secret = "" }
`

func TestIggyNextFileLoads(t *testing.T) {
	c, report, err := loadIggy010(t, iggyNext)
	if err != nil {
		t.Fatal(err)
	}
	for _, note := range report.Notes {
		if note.Level >= slog.LevelWarn {
			t.Errorf("warning %+v", note)
		}
	}
	if len(c.Cluster.Join) > 0 {
		t.Errorf("cluster.join is %q", c.Cluster.Join)
	}
}

func TestIggyNextFileCanJoinByVariable(t *testing.T) {
	c, _, err := loadIggy010(t, iggyNext, "WHIPPET_CLUSTER_JOIN=127.0.0.1:8091",
		"WHIPPET_CLUSTER_AUTH_ENABLED=true", "WHIPPET_CLUSTER_AUTH_SHARED_SECRET="+strings.Repeat("s", 32))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(c.Cluster.Join, []string{"127.0.0.1:8091"}) {
		t.Errorf("cluster.join is %q", c.Cluster.Join)
	}
}

func TestIggyNextFeaturesAreRefused(t *testing.T) {
	for _, tt := range []struct{ key, value, remedy string }{
		{"tcp.tls.client_auth.mode", `"required"`, "kafka.tls.client_auth"},
		{"tcp.tls.client_auth.mode", `"optional"`, "kafka.tls.client_auth"},
		{"cluster.tls.voter_certificate_sha256", `["ab"]`, "cluster.tls.ca_file"},
		{"http.oidc.enabled", "true", "http.jwt.trusted_issuers"},
		{"cluster.join.enabled", "true", `cluster.join = [`},
		{"cluster.join.seeds", `["node-1:9090"]`, `cluster.join = [`},
		{"cluster.migration.attestation_key_file", `"key"`, "import iggy"},
		{"tiered_storage.backend", `"s3"`, "tiered.location"},
		{"geo.origin", `"dc-a"`, "mirror"},
	} {
		_, _, inFile := loadIggy010(t, tt.key+" = "+tt.value)
		_, _, inVariable := loadIggy010(t, "", envName(tt.key)+"="+strings.Trim(tt.value, `"`))
		for _, err := range []error{inFile, inVariable} {
			if err == nil || !strings.Contains(err.Error(), tt.key) || !strings.Contains(err.Error(), tt.remedy) {
				t.Errorf("%s = %s: error %v, want the key and %q", tt.key, tt.value, err, tt.remedy)
			}
		}
	}
	_, _, err := loadIggy010(t, `cluster.join.addresses = ["node-1:8090"]`)
	if err == nil || !strings.Contains(err.Error(), "cluster.join = [") {
		t.Errorf("an unknown key of the table cluster.join: %v", err)
	}
}
