package config

import (
	"net/netip"
	"strings"
	"testing"
)

func TestNetworks(t *testing.T) {
	t.Parallel()
	const variable = "WHIPPET_CLUSTER_FORWARDED_NETWORKS="
	c, _, err := Load(Options{Dir: t.TempDir(), Environ: []string{variable + "10.244.7.0/24,!10.244.0.0/16,0.0.0.0/0,fe80::/10"}})
	if err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]bool{
		"192.0.2.1": true, "::ffff:192.0.2.1": true, "10.244.1.1": false, "10.244.7.1": true, "fe80::1%eth0": true, "2001:db8::1": false,
	} {
		if c.Cluster.ForwardedNetworks.Contains(netip.MustParseAddr(address)) != want {
			t.Errorf("%s: want %v", address, want)
		}
	}
	_, _, err = Load(Options{Dir: t.TempDir(), Environ: []string{variable + "10.0.0.1"}})
	if err == nil || !strings.Contains(err.Error(), "a list of networks such as 10.0.0.0/8") {
		t.Errorf("an address without a prefix length: %v", err)
	}
}
