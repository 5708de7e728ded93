package servercmd

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"strings"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// Many programs use the default HTTP port, so up takes another if it is in use. A probe only saves a failed start: another process can
// take the port between the probe and the node's own listen, and then the start is repeated.

// httpAddress returns the HTTP address for a single node: the preferred one if it is free, and otherwise any port of its host.
// It returns "" for the server's default.
func httpAddress(preferred string) string {
	ln, err := net.Listen("tcp", preferred)
	if err != nil {
		return withAnyPort(preferred)
	}
	_ = ln.Close() // nothing connects to it
	if preferred == config.Default().HTTP.Address {
		return ""
	}
	return preferred
}

// freeDefaultHTTPPort returns the default HTTP port, or 0 if it is in use.
func freeDefaultHTTPPort() int {
	address := config.Default().HTTP.Address
	if httpAddress(address) != "" {
		return 0
	}
	return int(netip.MustParseAddrPort(address).Port())
}

func withAnyPort(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return net.JoinHostPort(host, "0")
}

// httpListenFailed reports whether a node exited because it could not open its HTTP port. The error quotes the node's log.
func httpListenFailed(err error) bool {
	return err != nil && strings.Contains(err.Error(), "http.address: listen ")
}

// startWithConsole starts a single node, on another HTTP port if it does not get that of cfg.
func startWithConsole(ctx context.Context, cfg localnode.Config) (*localnode.Node, error) {
	node, err := localnode.Start(ctx, cfg)
	switch {
	case httpListenFailed(err):
	case err != nil || node.Addresses().HTTP != "":
		return node, err
	default: // a node whose default port is in use runs without HTTP
		if err := node.Stop(); err != nil {
			return nil, err
		}
	}
	cfg.HTTP = withAnyPort(cmp.Or(cfg.HTTP, config.Default().HTTP.Address))
	return localnode.Start(ctx, cfg)
}

// startClusterWithConsole starts a cluster. If its formerly standalone node does not get its old HTTP port, it uses a reserved one.
func startClusterWithConsole(ctx context.Context, cfg localnode.ClusterConfig) (*localnode.Cluster, error) {
	cluster, err := localnode.StartCluster(ctx, cfg)
	if cfg.Growth == nil || cfg.Growth.HTTP == 0 || !httpListenFailed(err) {
		return cluster, err
	}
	growth := *cfg.Growth
	growth.HTTP, cfg.Growth = 0, &growth
	return localnode.StartCluster(ctx, cfg)
}
