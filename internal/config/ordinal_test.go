package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestOrdinals(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const file = `cluster.enabled = true
cluster.nodes = [
  { name = "a", ip = "127.0.0.1", replica_id = 0, ports = { tcp = 7000, tcp_replica = 7100 } },
  { name = "b", ip = "127.0.0.1", replica_id = 1, ports = { tcp = 7001, tcp_replica = 7101 } },
]
kafka.listeners = [{ name = "external", address = "127.0.0.1:9094", advertised = ["a:1", "b:1", "c:1", "d:1"] }]
`
	if err := os.WriteFile(filepath.Join(dir, DefaultFile), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	seeds := []string{"seed"}
	for _, tt := range []struct {
		ordinal    int
		join       []string
		listed     bool
		advertised []string
		problem    string
	}{
		{ordinal: 1, join: seeds, listed: true, advertised: []string{"a:1", "b:1"}},
		{ordinal: 2, join: seeds, advertised: []string{"c:1"}},
		{ordinal: 3, join: seeds, advertised: []string{"d:1"}},
		{ordinal: 4, join: seeds, problem: "expected at least 5, because --replica-id is 4"},
		{ordinal: 2, problem: "is not in cluster.nodes"},
	} {
		c, _, err := Load(Options{Dir: dir, Environ: []string{}, ReplicaID: &tt.ordinal, Join: tt.join})
		switch {
		case tt.problem != "":
			if err == nil || !strings.Contains(err.Error(), tt.problem) {
				t.Errorf("%+v: %v", tt, err)
			}
		case err != nil:
			t.Errorf("%+v: %v", tt, err)
		case Listed(c) != tt.listed || !slices.Equal(c.Kafka.Listeners[0].Advertised, tt.advertised):
			t.Errorf("%+v: replica ID %d, %+v", tt, c.ReplicaID, c.Kafka.Listeners)
		}
	}
}
