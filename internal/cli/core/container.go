package core

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// RunDirVariable names a directory in which a node describes itself to the other processes of its container. The image sets it to one
// that is writable with a read-only root, and empty at each start.
const RunDirVariable = "WHIPPET_RUN_DIR"

// ContainerNode is that description. It contains no secret.
type ContainerNode struct {
	localnode.Addresses
	Data        string `json:"data"`
	TCPTLS      bool   `json:"tcp_tls"`
	HTTPTLS     bool   `json:"http_tls"`
	DefaultRoot bool   `json:"default_root"`
}

// ContainerFile returns "" outside a container. The host name separates containers that share the directory.
func ContainerFile(getenv func(string) string) string {
	if getenv(RunDirVariable) == "" {
		return ""
	}
	host, _ := os.Hostname()
	return filepath.Join(getenv(RunDirVariable), "whippet-"+host+".json")
}

func ReadContainerNode(getenv func(string) string) (node ContainerNode, err error) {
	b, err := os.ReadFile(ContainerFile(getenv))
	if err == nil {
		err = json.Unmarshal(b, &node)
	}
	return node, err
}

// findContainer includes the credentials of the node's root user if the container has them. Its processes can read them anyway.
func findContainer(getenv func(string) string) connect.Container {
	node, err := ReadContainerNode(getenv)
	if err != nil {
		return connect.Container{}
	}
	c := connect.Container{Address: node.TCP, TLS: node.TCPTLS}
	generated, _ := os.ReadFile(filepath.Join(node.Data, "root.password")) // it exists only while that password is valid
	if password := cmp.Or(strings.TrimSpace(string(generated)), getenv("IGGY_ROOT_PASSWORD")); password != "" || node.DefaultRoot {
		c.Username, c.Password = cmp.Or(getenv("IGGY_ROOT_USERNAME"), LocalUser), cmp.Or(password, LocalPassword)
	}
	return c
}

func (n *ContainerNode) Probe(ctx context.Context) error {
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

// The root user of nodes that up creates.
const (
	LocalUser     = localnode.Username
	LocalPassword = localnode.Password
)
