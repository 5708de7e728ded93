package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// describeToContainer only warns if it fails, since the node's clients do not depend on it.
func describeToContainer(inv *core.Invocation, cfg *config.Config, info NodeInfo) (withdraw func()) {
	file := core.ContainerFile(inv.Getenv)
	if file == "" {
		return func() {}
	}
	node := core.ContainerNode{Addresses: dialable(info.Addresses), Data: info.Data, TCPTLS: cfg.TCP.TLS.Enabled,
		HTTPTLS: cfg.HTTP.TLS.Enabled, DefaultRoot: cfg.Root.Default}
	if err := WriteJSONFile(file, node); err != nil {
		_, _ = fmt.Fprintf(inv.Stderr, "Warning: the health check cannot find this node: %v; set %s to a writable directory.\n",
			err, core.RunDirVariable)
	}
	return func() { _ = os.Remove(file) } // if it stays, its addresses refuse connections
}

// dialable replaces the wildcard in listen addresses with the loopback address.
func dialable(a localnode.Addresses) localnode.Addresses {
	for _, address := range []*string{&a.TCP, &a.HTTP, &a.QUIC, &a.WebSocket, &a.Kafka, &a.SchemaRegistry} {
		if at, err := netip.ParseAddrPort(*address); err == nil && at.Addr().IsUnspecified() {
			*address = fmt.Sprintf("127.0.0.1:%d", at.Port())
		}
	}
	return a
}

const healthCheckLimit = 4 * time.Second

// checkContainerHealth succeeds if the node has started and is alive. It requires no quorum: an orchestrator may restart an unhealthy
// container, or hide it from its peers.
func checkContainerHealth(inv *core.Invocation) error {
	if inv.Getenv(core.RunDirVariable) == "" {
		return fmt.Errorf("%s is not set: outside the container image, use \"whippet cluster health\" or /healthz", core.RunDirVariable)
	}
	node, err := core.ReadContainerNode(inv.Getenv)
	if err != nil {
		if command, _ := os.ReadFile("/proc/1/cmdline"); runsClientCommand(strings.Split(string(command), "\x00")) {
			return nil
		}
		return fmt.Errorf("the node has not started: %w", err)
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, healthCheckLimit)
	defer cancel()
	return node.Probe(ctx)
}

// runsClientCommand reports whether a container's command, such as a backup, starts no node.
func runsClientCommand(args []string) bool {
	return slices.Contains(args, "/whippet") && !slices.Contains(args, "server") && !slices.Contains(args, "up")
}

// checkVolume explains a data directory that the container's user cannot write to. The node reports any other failure.
func checkVolume(dir string) error {
	err := os.MkdirAll(dir, 0o750)
	if err == nil {
		var probe string
		if probe, err = os.MkdirTemp(dir, "probe"); err == nil {
			err = os.Remove(probe)
		}
	}
	switch {
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("the data directory %s is read-only: mount a writable volume there", dir)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("the data directory %s is not writable: %s", dir, config.VolumeRemedy())
	}
	return nil
}
