package transport

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// pods are nodes that are known by name. Node i has the IP address 10.0.0.i. Until it is refreshed, the DNS knows only that of node 1.
type pods struct {
	network

	refreshed atomic.Bool
	stale     simnet.Dialer
}

// start has a node's connections come from the IP address source.
func (p *pods) start(t *testing.T, id uint64, source string) *node {
	names := []string{"pod-1:9090", "pod-2:9090", "pod-3:9090"}
	return p.network.start(t, id, names, p.sim.Listen(fmt.Sprintf("10.0.0.%d:9090", id)), func(c *Config) {
		c.RedialMin = 0
		c.RedialMax = 0
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			number, named := strings.CutPrefix(address, "pod-")
			switch {
			case named && address != names[0] && !p.refreshed.Load():
				return p.stale(ctx, address)
			case named:
				address = "10.0.0." + number
			}
			return p.sim.Dialer(source)(ctx, address)
		}
	})
}

func withStaleNames(t *testing.T, test func(*testing.T, *pods)) {
	for name, stale := range map[string]simnet.Dialer{
		"the former address": func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
		"no address": func(context.Context, string) (net.Conn, error) { return nil, &net.DNSError{IsNotFound: true} },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { test(t, &pods{network: network{sim: simnet.New(1)}, stale: stale}) })
		})
	}
}

func TestReturningPodsAreReachedBeforeTheDNSKnowsThem(t *testing.T) {
	withStaleNames(t, func(t *testing.T, p *pods) {
		first := p.start(t, 1, "10.0.0.1")
		time.Sleep(10 * time.Second) // its pauses between dials grow
		began := time.Now()
		for i, n := range []*node{first, p.start(t, 2, "10.0.0.2"), p.start(t, 3, "10.0.0.3")} {
			waitUp(t, n, uint64(i+1)%3+1)
			waitUp(t, n, uint64(i+2)%3+1)
		}
		took := time.Since(began)
		if took > 5*time.Second {
			t.Errorf("the links took %v", took)
		}
	})
}

func TestOriginBehindNATIsForgotten(t *testing.T) {
	withStaleNames(t, func(t *testing.T, p *pods) {
		first := p.start(t, 1, "10.0.0.1")
		p.start(t, 3, "10.0.0.3")
		waitUp(t, p.start(t, 2, "10.0.0.3"), 1)
		time.Sleep(5 * time.Second) // in which the origin leads to node 3
		p.refreshed.Store(true)
		eventually(t, "a direct link", first.peer(2).direct)
	})
}
