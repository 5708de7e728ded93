package whippettest

import (
	"errors"
	"fmt"
	"net"
	"reflect"
	"strconv"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/server"
)

// The ports of every node on the simulated network.
const (
	iggyPort     = 8090
	kafkaPort    = 9092
	registryPort = 8081
	peerPort     = 18090
)

// endpoint is a listener for clients.
type endpoint struct {
	simulated string // where the node listens
	public    string // what it advertises
}

func joinHostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// publicHostPort splits the public address.
func (e endpoint) publicHostPort() (string, uint16) {
	host, port, _ := net.SplitHostPort(e.public) // newNode has made it
	number, _ := strconv.ParseUint(port, 10, 16)
	return host, uint16(number)
}

// newNode returns a node that has its addresses and an empty disk.
func (c *Cluster) newNode(id int) *Node {
	c.t.Helper()
	n := &Node{c: c, id: id, host: fmt.Sprint("127.0.0.", id+1), disk: vfs.NewMem(0)}
	endpoints := map[int]*endpoint{iggyPort: &n.iggy, kafkaPort: &n.kafka}
	if c.opts.registry {
		endpoints[registryPort] = &n.registry
	}
	for port, e := range endpoints {
		e.simulated = joinHostPort(n.host, port)
		if c.bridge != nil {
			e.public = testport.Reserve(c.t)
		} else {
			// A client without the cluster's dialer must not reach a real server. This name never resolves, and explains the error.
			e.public = joinHostPort(fmt.Sprintf("node%d.use-the-cluster-dialer.invalid", id), port)
		}
	}
	return n
}

// roster returns cluster.nodes.
func (c *Cluster) roster() (roster []config.Node) {
	for _, n := range c.nodes {
		host, iggy := n.iggy.publicHostPort()
		_, kafka := n.kafka.publicHostPort()
		roster = append(roster, config.Node{
			Name: fmt.Sprint("node", n.id), ReplicaID: uint8(n.id), Host: n.host, Advertised: host,
			Ports: config.Ports{TCP: iggy, Kafka: kafka, Replica: peerPort},
		})
	}
	return roster
}

// configure sets n.config. It refuses changes that would take the node out of the cluster, or open ports that faults do not affect.
func (n *Node) configure() error {
	cfg := server.DefaultConfig()
	cfg.Path, cfg.ReplicaID, cfg.TCP.Address = "/whippettest", n.id, n.iggy.simulated
	cfg.Root.Username, cfg.Root.Password, cfg.Kafka.AnonymousUser = Username, Password, Username
	cfg.HTTP.Enabled, cfg.QUIC.Enabled, cfg.WebSocket.Enabled = false, false, false
	cfg.Cluster.Enabled, cfg.Cluster.Nodes = true, n.c.roster()
	cfg.Cluster.Rebalance, cfg.Cluster.AutoBalance = false, false
	cfg.Tiered.Location, cfg.SchemaRegistry.Address = n.c.tieredDir, n.registry.simulated
	cfg.Sharding.Shards = 1 // each shard sends heartbeats
	for _, change := range n.c.opts.change {
		change(cfg)
	}
	switch {
	case !cfg.Cluster.Enabled || cfg.ReplicaID != n.id || len(cfg.Cluster.Join) > 0 || !reflect.DeepEqual(cfg.Cluster.Nodes, n.c.roster()):
		return errors.New("WithConfig must not change Cluster.Enabled, Cluster.Nodes, Cluster.Join or ReplicaID")
	case cfg.HTTP.Enabled || cfg.QUIC.Enabled || cfg.WebSocket.Enabled || len(cfg.Kafka.Listeners) > 0:
		return errors.New("WithConfig must not enable HTTP, QUIC, WebSocket or Kafka.Listeners in a cluster; Start supports them")
	case !cfg.TCP.Enabled || !cfg.Kafka.Enabled || cfg.TCP.Address != n.iggy.simulated || cfg.Kafka.Address != "":
		return errors.New("WithConfig must not disable the TCP and Kafka listeners of a cluster, or change their addresses")
	case cfg.SchemaRegistry.Address != n.registry.simulated:
		return errors.New("WithConfig must not change SchemaRegistry.Address in a cluster; use WithSchemaRegistry")
	case cfg.Fresh:
		return errors.New("WithConfig must not set Fresh, which would delete a node's data at every restart")
	}
	n.config = cfg
	return cfg.Usable()
}
