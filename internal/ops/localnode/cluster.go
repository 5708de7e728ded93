package localnode

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// Files of a cluster, beside those of its nodes.
const (
	rosterFile = "cluster.toml" // the configuration that all nodes share
	secretFile = "peer.secret"  // by which the nodes know each other
)

// MaxNodes is how many nodes StartCluster starts at most.
const MaxNodes = 32

// Root user of nodes that are started here.
const (
	Username = "iggy"
	Password = "iggy"
)

// ClusterConfig says which cluster to start.
//
// The ports follow from the base port P and the number of nodes N: node i serves TCP on P+i, the other nodes on P+N+i, and
// HTTP, QUIC and WebSocket on P+2N+i, P+3N+i and P+4N+i.
type ClusterConfig struct {
	Executable string // the whippet program
	Dir        string // where everything is kept; it is made
	Nodes      int    // the founders: 2 to MaxNodes, or 0 with Growth for a cluster that began as a standalone node
	BasePort   uint16 // 0 takes a block of ports that is free
	KafkaPorts []int  // by node; nil = the nodes do not serve Kafka clients
	Settings   string // more lines for the configuration file, with dotted keys: `cluster.rebalance = false`
	// Flags are more arguments of a node; nil = none.
	Flags func(node int) []string
	// Growth says which nodes to start; nil = the founders. Nodes that are not founders take free ports and keep them.
	Growth *Growth
}

// Cluster is a started cluster. Its methods are for one goroutine at a time.
type Cluster struct {
	cfg     ClusterConfig
	nodes   []*Node
	joining int    // the number of nodes at the end of nodes that were added by this start
	base    int    // the first port of the founders
	guards  guards // of the ports that were chosen; held until Stop
	other   bool
}

// InitialNodes is how many nodes a directory was created with: 0 = it is new, 1 = a standalone node, more = the founders of a cluster.
func InitialNodes(dir string) (int, error) {
	b, err := os.ReadFile(filepath.Join(dir, rosterFile))
	if err == nil {
		return strings.Count(string(b), "replica_id = "), nil
	}
	if !errors.Is(err, os.ErrNotExist) {
		return 0, fmt.Errorf("inspect %s: %w", dir, err)
	}
	return min(len(Used(dir)), 1), nil
}

// IsNodesDir reports whether a directory is one in which Start or StartCluster keeps nodes, rather than the data of a node.
func IsNodesDir(dir string) bool {
	return len(Used(dir)) > 0
}

// NodeName is the name of node i, in the roster and in the directory.
func NodeName(i int) string { return fmt.Sprintf("node-%d", i) }

// StartCluster starts all nodes concurrently, and returns when Await does. After an error nothing is left running.
// A directory that was used before keeps its data.
func StartCluster(ctx context.Context, cfg ClusterConfig) (_ *Cluster, err error) {
	if cfg.Growth == nil && (cfg.Nodes < 2 || cfg.Nodes > MaxNodes) {
		return nil, fmt.Errorf("start a cluster: got %d nodes, expected 2 to %d", cfg.Nodes, MaxNodes)
	}
	if last := LastPort(cfg.BasePort, cfg.Nodes); last > 65535 {
		return nil, fmt.Errorf("start a cluster: base port %d is too high: %d nodes need ports up to %d", cfg.BasePort, cfg.Nodes, last)
	}
	if cfg.Dir, err = filepath.Abs(cfg.Dir); err != nil {
		return nil, fmt.Errorf("start a cluster: %w", err)
	}
	c := &Cluster{cfg: cfg, base: int(cfg.BasePort)}
	if err := c.prepareNodes(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.guards.release()
		}
	}()
	if err := c.reservePorts(ctx); err != nil {
		return nil, err
	}
	if err := c.configure(c.base); err != nil {
		return nil, err
	}
	members := len(c.nodes) - c.joining
	// New nodes join one by one, so that the cluster lists them in the order of their names.
	for _, nodes := range slices.AppendSeq([][]*Node{c.nodes[:members]}, slices.Chunk(c.nodes[members:], 1)) {
		if err := each(nodes, func(n *Node) error { return n.Relaunch(ctx) }); err != nil {
			return nil, errors.Join(err, c.Stop())
		}
	}
	if err := c.Await(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// prepareNodes lists the nodes with their command lines, and checks that none is running.
func (c *Cluster) prepareNodes() error {
	var numbers []int
	if g := c.cfg.Growth; g != nil {
		numbers, c.joining = slices.Concat(g.Members, g.Joining), len(g.Joining)
	} else {
		for i := range c.cfg.Nodes {
			numbers = append(numbers, i)
		}
	}
	for _, i := range numbers {
		n, err := newNode(Config{Executable: c.cfg.Executable, Dir: c.cfg.Dir, Name: NodeName(i)})
		if err != nil {
			return err
		}
		n.replica, n.number = true, i
		if err := n.free(); err != nil {
			return err
		}
		n.args = []string{"server", "--config", n.path(".toml"), "--data", n.Data()}
		if c.isFounder(n) {
			n.args = []string{"server", "--config", filepath.Join(n.dir, rosterFile), "--data", n.Data(), "--replica-id", fmt.Sprint(i)}
		}
		n.args = append(n.args, "--with-default-root-credentials", "--ready-file", n.path(".ready"))
		if c.cfg.Flags != nil {
			n.args = append(n.args, c.cfg.Flags(i)...)
		}
		c.nodes = append(c.nodes, n)
	}
	return nil
}

// reservePorts chooses the ports of all nodes.
func (c *Cluster) reservePorts(ctx context.Context) (err error) {
	for _, n := range c.nodes {
		if c.isFounder(n) {
			continue
		}
		if n.ports, err = n.reservePorts(&c.guards); err != nil {
			return err
		}
		// Until the node starts, its ports must not look free to the next search.
		defer holdPorts(n.ports.TCP, n.ports.Peer, n.ports.HTTP, n.ports.QUIC, n.ports.WebSocket)()
		if n.number == 0 {
			n.ports.keepStandalonePorts(c.cfg.BasePort, c.cfg.Growth.HTTP)
		}
	}
	if c.base != 0 || c.cfg.Nodes == 0 {
		return c.portsFree(ctx, c.base)
	}
	c.base, err = c.guards.reserve(kinds * c.cfg.Nodes)
	return err
}

// holdPorts listens on those of the ports that are free, until release is called.
func holdPorts(ports ...int) (release func()) {
	var held []net.Listener
	for _, port := range ports {
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			held = append(held, l)
		}
	}
	return func() {
		for _, l := range held {
			_ = l.Close() // nothing connects to it
		}
	}
}

// kinds of ports that a node has: TCP, other nodes, HTTP, QUIC, WebSocket.
const kinds = 5

// LastPort is the last of the ports that a number of nodes has from a base port on. A node on its own has one.
func LastPort(base uint16, nodes int) int {
	if nodes == 1 {
		return int(base)
	}
	return int(base) + kinds*nodes - 1
}

// port of a node, kinds in their order.
func (c *Cluster) port(base, kind, node int) int { return base + kind*c.cfg.Nodes + node }

// configure writes the configuration that the founders share, and that of each other node.
func (c *Cluster) configure(base int) error {
	secret, err := c.secret()
	if err != nil {
		return err
	}
	// The password is public, so other pages in the user's browser must not be able to log in.
	var origins []string
	for _, n := range c.nodes {
		for _, host := range []string{"127.0.0.1", "localhost"} {
			origins = append(origins, strconv.Quote(fmt.Sprintf("http://%s:%d", host, c.portsOf(n, base).HTTP)))
		}
	}
	shared := fmt.Sprintf(`cluster.enabled = true
cluster.name = "local"
cluster.auth.enabled = true
cluster.auth.shared_secret = %q
%s
http.cors.allowed_origins = [%s]
`, secret, c.cfg.Settings, strings.Join(origins, ", "))
	for _, n := range c.nodes {
		if !c.isFounder(n) {
			if err := c.configureOwn(n, base, shared); err != nil {
				return err
			}
		}
	}
	if c.cfg.Nodes == 0 {
		return nil
	}
	var b strings.Builder
	fmt.Fprintf(&b, `# Written at each start by the program that started these nodes. The founders share it; --replica-id says which one a
# process is.
%stcp.address = "127.0.0.1:0" # the port is that of cluster.nodes
cluster.nodes = [
`, shared)
	for i := range c.cfg.Nodes {
		kafka := ""
		if c.cfg.KafkaPorts != nil {
			kafka = fmt.Sprintf(", kafka = %d", c.cfg.KafkaPorts[i])
		}
		fmt.Fprintf(&b, "  { name = %q, ip = \"127.0.0.1\", replica_id = %d, "+
			"ports = { tcp = %d, tcp_replica = %d, http = %d, quic = %d, websocket = %d%s } },\n",
			NodeName(i), i, c.port(base, 0, i), c.port(base, 1, i), c.port(base, 2, i), c.port(base, 3, i), c.port(base, 4, i), kafka)
	}
	b.WriteString("]\n")
	if err := os.WriteFile(filepath.Join(c.cfg.Dir, rosterFile), []byte(b.String()), 0o600); err != nil {
		return fmt.Errorf("write the roster: %w", err)
	}
	return nil
}

// secret is read, or made at the first start.
func (c *Cluster) secret() (string, error) {
	path := filepath.Join(c.cfg.Dir, secretFile)
	b, err := os.ReadFile(path)
	switch {
	case err == nil && len(strings.TrimSpace(string(b))) >= 32:
		return strings.TrimSpace(string(b)), nil
	case err == nil:
		return "", fmt.Errorf("%s is shorter than 32 bytes: delete it to generate a new one", path)
	case !errors.Is(err, os.ErrNotExist):
		return "", fmt.Errorf("read the cluster secret: %w", err)
	}
	raw := make([]byte, 32)
	if _, err := rand.Read(raw); err != nil {
		return "", fmt.Errorf("generate the cluster secret: %w", err)
	}
	text := hex.EncodeToString(raw)
	if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("store the cluster secret: %w", err)
	}
	return text, nil
}

// portsFree checks that the ports are free before anything is started. A process that was just killed may hold them a little longer.
func (c *Cluster) portsFree(ctx context.Context, base int) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(time.Second)
	for {
		taken := -1
		var who string
		for kind, use := range []string{"TCP", "the other nodes", "HTTP", "QUIC", "WebSocket"} {
			for _, n := range c.nodes {
				if p := c.port(base, kind, n.number); taken < 0 && c.isFounder(n) && !portFree(p) {
					taken, who = p, fmt.Sprintf("%s for %s", n.cfg.Name, use)
				}
			}
		}
		if taken < 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("port %d (%s) is used by another process: choose another --base-port; %d consecutive ports must be free",
				taken, who, kinds*c.cfg.Nodes)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func portFree(port int) bool {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return false
	}
	_ = l.Close() // it was only a look
	return true
}

// Nodes by replica id.
func (c *Cluster) Nodes() []*Node { return c.nodes }

// Addresses of all nodes for clients.
func (c *Cluster) Addresses() []string {
	out := make([]string, len(c.nodes))
	for i, n := range c.nodes {
		out[i] = n.Address()
	}
	return out
}

// Options of a client that knows all nodes.
func (c *Cluster) Options() client.Options {
	return client.Options{Addresses: c.Addresses(), Username: Username, Password: Password}
}

// each does something to nodes at the same time.
func each(nodes []*Node, f func(*Node) error) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { errs[i] = f(n) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Await returns once every node accepts logins, knows the metadata leader and reaches the others.
func (c *Cluster) Await(ctx context.Context) error {
	var other atomic.Bool
	err := each(c.nodes, func(n *Node) error {
		err := n.awaitRoster(ctx, c.allReachable)
		if errors.Is(err, wire.ErrInvalidCredentials) {
			other.Store(true)
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s is not ready: %w\n%s", n.cfg.Name, err, n.tail())
		}
		return nil
	})
	c.other = other.Load()
	return err
}

// allReachable reports whether a node's roster shows every node that was started here as reachable.
func (c *Cluster) allReachable(roster *wire.Roster) bool {
	return !slices.ContainsFunc(roster.Nodes, func(listed wire.Node) bool {
		return listed.Status == wire.StatusUnreachable && slices.ContainsFunc(c.nodes, func(n *Node) bool { return n.cfg.Name == listed.Name })
	})
}

// HasCustomPassword reports whether the data was created with a root password other than this package's.
func (c *Cluster) HasCustomPassword() bool { return c.other }

// awaitLimit bounds the wait for a node that accepts connections already.
const awaitLimit = 30 * time.Second

// Await returns once the node accepts logins and, in a cluster, names a leader. Data from an earlier start may have a different root
// password than this package uses. A node that rejects the password is ready too, and the error is wire.ErrInvalidCredentials.
func (n *Node) Await(ctx context.Context) error {
	return n.awaitRoster(ctx, func(*wire.Roster) bool { return true })
}

// awaitRoster is Await with a further condition on the node's roster.
func (n *Node) awaitRoster(ctx context.Context, ready func(*wire.Roster) bool) error {
	ctx, cancel := context.WithTimeout(ctx, awaitLimit)
	defer cancel()
	conn, err := client.New(client.Options{Addresses: []string{n.at.TCP}, Username: Username, Password: Password, NoRouting: true})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // only a look
	if err := conn.Connect(ctx); err != nil {
		return err
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		roster, err := conn.ClusterMetadata(ctx)
		if err == nil && roster.Leader() != nil && ready(roster) {
			return nil
		}
		var code wire.ErrorCode
		if err != nil && !errors.As(err, &code) {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// Stop asks all nodes to end and waits for them, also for those that were restarted since.
func (c *Cluster) Stop() error {
	defer c.guards.release()
	return each(c.nodes, (*Node).Stop)
}

// Relaunch starts all nodes, after Stop, with other settings.
func (c *Cluster) Relaunch(ctx context.Context, settings string) error {
	c.cfg.Settings = settings
	if err := c.configure(c.base); err != nil {
		return err
	}
	if err := each(c.nodes, func(n *Node) error { return n.Relaunch(ctx) }); err != nil {
		return err
	}
	return c.Await(ctx)
}
