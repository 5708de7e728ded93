package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// runDirVariable names a directory in which a node describes itself to the other processes of its container. The image sets it to one
// that is writable with a read-only root, and empty at each start.
const runDirVariable = "WHIPPET_RUN_DIR"

// containerNode is that description. It contains no secret.
type containerNode struct {
	localnode.Addresses
	Data        string `json:"data"`
	TCPTLS      bool   `json:"tcp_tls"`
	HTTPTLS     bool   `json:"http_tls"`
	DefaultRoot bool   `json:"default_root"`
}

// containerFile returns "" outside a container. The host name separates containers that share the directory.
func containerFile(getenv func(string) string) string {
	if getenv(runDirVariable) == "" {
		return ""
	}
	host, _ := os.Hostname()
	return filepath.Join(getenv(runDirVariable), "whippet-"+host+".json")
}

// describeToContainer only warns if it fails, since the node's clients do not depend on it.
func describeToContainer(inv *invocation, cfg *config.Config, info nodeInfo) (withdraw func()) {
	file := containerFile(inv.Getenv)
	if file == "" {
		return func() {}
	}
	node := containerNode{dialable(info.Addresses), info.Data, cfg.TCP.TLS.Enabled, cfg.HTTP.TLS.Enabled, cfg.Root.Default}
	if err := writeJSONFile(file, node); err != nil {
		_, _ = fmt.Fprintf(inv.Stderr, "Warning: the health check cannot find this node: %v; set %s to a writable directory.\n",
			err, runDirVariable)
	}
	return func() { _ = os.Remove(file) } // if it stays, its addresses refuse connections
}

func readContainerNode(getenv func(string) string) (node containerNode, err error) {
	b, err := os.ReadFile(containerFile(getenv))
	if err == nil {
		err = json.Unmarshal(b, &node)
	}
	return node, err
}

// findContainer includes the credentials of the node's root user if the container has them. Its processes can read them anyway.
func findContainer(getenv func(string) string) connect.Container {
	node, err := readContainerNode(getenv)
	if err != nil {
		return connect.Container{}
	}
	c := connect.Container{Address: node.TCP, TLS: node.TCPTLS}
	generated, _ := os.ReadFile(filepath.Join(node.Data, "root.password")) // it exists only while that password is valid
	if password := cmp.Or(strings.TrimSpace(string(generated)), getenv("IGGY_ROOT_PASSWORD")); password != "" || node.DefaultRoot {
		c.Username, c.Password = cmp.Or(getenv("IGGY_ROOT_USERNAME"), upUser), cmp.Or(password, upPassword)
	}
	return c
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
func checkContainerHealth(inv *invocation) error {
	if inv.Getenv(runDirVariable) == "" {
		return fmt.Errorf("%s is not set: outside the container image, use \"whippet cluster health\" or /healthz", runDirVariable)
	}
	node, err := readContainerNode(inv.Getenv)
	if err != nil {
		if command, _ := os.ReadFile("/proc/1/cmdline"); runsClientCommand(strings.Split(string(command), "\x00")) {
			return nil
		}
		return fmt.Errorf("the node has not started: %w", err)
	}
	ctx, cancel := context.WithTimeout(inv.ctx, healthCheckLimit)
	defer cancel()
	return node.probe(ctx)
}

// runsClientCommand reports whether a container's command, such as a backup, starts no node.
func runsClientCommand(args []string) bool {
	return slices.Contains(args, "/whippet") && !slices.Contains(args, "server") && !slices.Contains(args, "up")
}

func (n *containerNode) probe(ctx context.Context) error {
	if n.HTTP == "" {
		address := cmp.Or(n.TCP, n.WebSocket, n.Kafka)
		if address == "" {
			return nil // it serves only QUIC
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	scheme := "http://"
	if n.HTTPTLS {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+n.HTTP+"/healthz", nil)
	if err != nil {
		return err
	}
	// The certificate is for the node's public name, and the request stays in the container and has no credentials.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read only
	if response.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
		return fmt.Errorf("the node is unhealthy: %s", reason)
	}
	return nil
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
