package whippettest

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/bubble"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

const (
	maxNodes = 16
	// clientHost is where all clients are on the simulated network.
	clientHost = "127.0.1.1"

	// waitLimit bounds each wait for the cluster, and pollInterval is the pause between two checks.
	waitLimit    = time.Minute
	pollInterval = 10 * time.Millisecond
)

// Cluster is a running cluster. Its nodes keep their data in memory, and serve Kafka's protocol and Iggy's over TCP.
//
// The methods of Cluster and [Node] are safe for concurrent use. They fail the test with t.Fatalf if they are misused, or if the cluster
// does not reach the state that they wait for within a minute.
type Cluster struct {
	t         testing.TB
	opts      options
	nodes     []*Node
	tieredDir string

	// The nodes are always on a simulated network, which implements the faults. In real time the bridge connects it to loopback.
	network *simnet.Network
	bridge  *simnet.Bridge // nil in virtual time

	processes sync.WaitGroup // includes killed ones that are still closing

	mu     sync.Mutex // also guards the state of the nodes; not held while waiting for them
	closed bool
}

// StartCluster starts a cluster of 1 to 16 nodes, waits until it is ready, and stops it when the test ends. Inside a bubble of
// [testing/synctest] it runs in virtual time, and clients must connect with [Cluster.Dial] or [Cluster.DialContext]. Otherwise it listens
// on loopback.
//
// A function given with [WithConfig] is called once for each node, whose ID is in Config.ReplicaID. It must not change the node list or
// enable further listeners. Automatic balancing is off, so leaders move only after a fault or [Cluster.MoveLeader]. [WithDir] is not
// supported.
func StartCluster(t testing.TB, nodes int, opts ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, network: simnet.New(1), tieredDir: t.TempDir()}
	for _, o := range opts {
		o(&c.opts)
	}
	switch {
	case nodes < 1 || nodes > maxNodes:
		c.fatalf("StartCluster: got %d nodes, need 1 to %d", nodes, maxNodes)
	case c.opts.dir != "":
		c.fatalf("StartCluster: WithDir is not supported, because a cluster keeps its data in memory")
	}
	if !bubble.Active() {
		c.bridge = c.network.NewBridge(clientHost)
	}
	for id := range nodes {
		c.nodes = append(c.nodes, c.newNode(id))
	}
	t.Cleanup(c.close) // runs before the nodes' ports are released
	for _, n := range c.nodes {
		if err := n.configure(); err != nil {
			c.fatalf("StartCluster: %v", err)
		}
	}
	for _, n := range c.nodes {
		n.start("StartCluster")
	}
	c.awaitRecovery("StartCluster")
	return c
}

// close kills all nodes, since their data is no longer needed, and waits for their goroutines.
func (c *Cluster) close() {
	c.mu.Lock()
	c.closed = true
	for _, n := range c.nodes {
		n.kill()
	}
	c.mu.Unlock()
	if c.bridge != nil {
		c.bridge.Close()
	}
	c.processes.Wait()
}

// Nodes returns all nodes, also killed ones, in the order of their IDs.
func (c *Cluster) Nodes() []*Node { return slices.Clone(c.nodes) }

// KafkaAddrs returns the bootstrap servers for a Kafka client, one host:port for each node. Clients need no credentials there: they act as
// the root user.
func (c *Cluster) KafkaAddrs() []string { return c.addresses((*Node).KafkaAddr) }

// SchemaRegistryURLs returns the [Node.SchemaRegistryURL] of each node.
func (c *Cluster) SchemaRegistryURLs() []string { return c.addresses((*Node).SchemaRegistryURL) }

// ConnectionString returns a connection string for the Go client, with the root user and all nodes. Iggy's own clients accept only one
// address: give them a [Node.ConnectionString].
func (c *Cluster) ConnectionString() string {
	return connectionString(strings.Join(c.addresses((*Node).Addr), ","))
}

func (c *Cluster) addresses(of func(*Node) string) (all []string) {
	for _, n := range c.nodes {
		all = append(all, of(n))
	}
	return all
}

// Dial connects to an address of one of the nodes, in real or in virtual time. It makes the cluster a dialer for the Go client:
// client.WithDialer(cluster).
func (c *Cluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	for _, n := range c.nodes {
		for _, e := range []endpoint{n.iggy, n.kafka, n.registry} {
			switch {
			case address != e.public, address == "":
			case c.bridge == nil:
				return c.network.Dialer(clientHost)(ctx, e.simulated)
			default:
				return new(net.Dialer).DialContext(ctx, "tcp", address)
			}
		}
	}
	return nil, fmt.Errorf("whippettest: dial %s: no node of this cluster has that address", address)
}

// DialContext is [Cluster.Dial] with the signature of [net.Dialer.DialContext], as in franz-go's kgo.Dialer(cluster.DialContext).
func (c *Cluster) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if network != "tcp" && network != "tcp4" {
		return nil, fmt.Errorf("whippettest: dial %s: got network %q, need tcp", address, network)
	}
	return c.Dial(ctx, address)
}

func (c *Cluster) fatalf(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf("whippettest: "+format, args...)
}

// healthyNode is a running node without a fault.
type healthyNode struct {
	*Node
	*process
}

func (c *Cluster) healthyNodes() (healthy []healthyNode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if n.fault() == "" {
			healthy = append(healthy, healthyNode{n, n.process})
		}
	}
	return healthy
}

// describeFaults returns a text such as "node 0 is killed, node 2 is paused".
func (c *Cluster) describeFaults() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var faults []string
	for _, n := range c.nodes {
		if fault := n.fault(); fault != "" {
			faults = append(faults, fmt.Sprintf("%v is %s", n, fault))
		}
	}
	if len(faults) == 0 {
		return "all nodes are running"
	}
	return strings.Join(faults, ", ")
}

// awaitRecovery waits until all nodes are ready. While any node has a fault they cannot be, and it returns at once.
func (c *Cluster) awaitRecovery(call string) {
	c.t.Helper()
	c.await(call, func(context.Context) error {
		healthy := c.healthyNodes()
		if len(healthy) < len(c.nodes) {
			return nil
		}
		for _, n := range healthy {
			if err := n.controls.CheckReady(); err != nil {
				return fmt.Errorf("%v is not ready: %w", n.Node, err)
			}
		}
		return nil
	})
}

// await repeats attempt until it returns nil, and fails the test with its last error after waitLimit.
func (c *Cluster) await(call string, attempt func(context.Context) error) {
	c.t.Helper()
	// An attempt on a node that fails meanwhile must not use up the whole wait.
	const attemptLimit = 5 * time.Second
	for deadline := time.Now().Add(waitLimit); ; time.Sleep(pollInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptLimit)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.fatalf("%s: timed out after %v: %v (%s)", call, waitLimit, err, c.describeFaults())
		}
	}
}
