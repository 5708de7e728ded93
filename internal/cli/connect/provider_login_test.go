package connect

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
)

func TestProviderTokenKeepsItsTLS(t *testing.T) {
	plan := func(secure *client.TLSOptions) *Plan {
		return &Plan{Options: client.Options{Addresses: []string{"a:9092"}, TLS: secure}}
	}
	saved := plan(&client.TLSOptions{}).Cluster()
	for secure, allowed := range map[*client.TLSOptions]bool{nil: false, {InsecureSkipVerify: true}: false, {CAFile: "ca.crt"}: true} {
		if err := plan(secure).CheckCluster(saved); (err == nil) != allowed {
			t.Errorf("TLS options %+v: %v", secure, err)
		}
	}
}

func TestProviderTokenFollowsOnlyItsOwnLoopbackAddresses(t *testing.T) {
	for _, c := range []struct {
		name, dialed string
		advertised   []string
		want         bool
	}{
		{"a remote cluster", "a:9092", []string{"b:9092"}, true},
		{"a local cluster", "localhost:9093", []string{"127.0.0.1:9092", "127.0.0.1:9093"}, true},
		{"a remote node with the default address", "a:9092", []string{"127.0.0.1:9092"}, false},
		{"a tunnel", "127.0.0.1:19092", []string{"127.0.0.1:9092"}, false},
	} {
		p := Plan{Options: client.Options{Addresses: []string{c.dialed}}}
		if got := p.tokenMayFollow(c.advertised); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

func TestProviderTokenIsExposedWithoutVerifiedTLS(t *testing.T) {
	for _, c := range []struct {
		address string
		tls     *client.TLSOptions
		want    bool
	}{
		{"a:9092", nil, true},
		{"a:9092", &client.TLSOptions{InsecureSkipVerify: true}, true},
		{"a:9092", &client.TLSOptions{}, false},
		{"localhost:9092", nil, false},
	} {
		p := Plan{Options: client.Options{Addresses: []string{"127.0.0.1:9092", c.address}, TLS: c.tls}}
		if p.ExposesToken() != c.want {
			t.Errorf("%s with %+v: want %t", c.address, c.tls, c.want)
		}
	}
}

func TestAdvisedConnectionStringProtectsTheToken(t *testing.T) {
	_, advised, _ := strings.Cut(tokenListenerAdvice, "--connect ")
	o, err := ParseString(strings.TrimSuffix(advised, ")."))
	p := Plan{Options: o}
	if err != nil || o.Transport != client.HTTP || p.ExposesToken() {
		t.Errorf("%s: got %+v, %v", advised, o, err)
	}
}
