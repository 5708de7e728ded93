package localnode

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// A cluster's founders are listed in its shared configuration. Every other node has a configuration file of its own: a node that joined,
// and a standalone node that became the first node of a cluster.

// Growth describes a cluster whose nodes are not exactly its founders. Nodes are given by their numbers, as in [NodeName].
type Growth struct {
	Members []int // the nodes that are in the cluster already, or the standalone node that it grows from
	Joining []int // the nodes to add
	// HTTP is the port that a node that used to be standalone keeps; 0 = a reserved one.
	HTTP int
}

// NodeNumber is the inverse of [NodeName].
func NodeNumber(name string) (int, bool) {
	i, err := strconv.Atoi(strings.TrimPrefix(name, "node-"))
	return i, err == nil && i >= 0 && NodeName(i) == name
}

// Used returns the numbers of all nodes that have a data directory or a log in dir, including nodes that were removed, in ascending order.
func Used(dir string) (numbers []int) {
	entries, _ := os.ReadDir(dir) // a new directory has no nodes, and an unreadable one fails when a node starts
	for _, e := range entries {
		if i, ok := NodeNumber(strings.TrimSuffix(e.Name(), ".log")); ok {
			numbers = append(numbers, i)
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// ownPorts are the ports of a node that is not a founder; 0 = the server's default.
type ownPorts struct{ TCP, Peer, HTTP, QUIC, WebSocket int }

// reservePorts returns the ports that the node had last time if they are free, and otherwise new ones. g reserves them.
func (n *Node) reservePorts(g *guards) (p ownPorts, err error) {
	if b, err := os.ReadFile(n.path(".ports")); err == nil && json.Unmarshal(b, &p) == nil {
		unusable := func(port int) bool { return port == 0 || !portFree(port) }
		if g.reclaim(p.TCP) && !slices.ContainsFunc([]int{p.TCP, p.Peer, p.HTTP, p.QUIC, p.WebSocket}, unusable) {
			return p, nil
		}
	}
	first, err := g.reserve(kinds)
	if err != nil {
		return p, err
	}
	p = ownPorts{first, first + 1, first + 2, first + 3, first + 4}
	b, _ := json.Marshal(p) // numbers only
	if err := os.WriteFile(n.path(".ports"), b, 0o644); err != nil {
		return p, fmt.Errorf("store the ports of %s: %w", n.cfg.Name, err)
	}
	return p, nil
}

// keepStandalonePorts gives the first node the client ports that it has when it runs alone.
func (p *ownPorts) keepStandalonePorts(tcp uint16, http int) {
	p.QUIC, p.WebSocket = 0, 0
	if tcp != 0 {
		p.TCP = int(tcp)
	}
	if http != 0 {
		p.HTTP = http
	}
}

// configureOwn writes the configuration of a node that is not a founder. shared has the settings of all nodes.
func (c *Cluster) configureOwn(n *Node, base int, shared string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "# Written at each start by the program that started this node.\n%snode.name = %q\n", shared, n.cfg.Name)
	listen := func(section string, port int) {
		if port != 0 {
			fmt.Fprintf(&b, "%s.address = \"127.0.0.1:%d\"\n", section, port)
		}
	}
	listen("tcp", n.ports.TCP)
	listen("cluster", n.ports.Peer)
	listen("http", n.ports.HTTP)
	listen("quic", n.ports.QUIC)
	listen("websocket", n.ports.WebSocket)
	if c.cfg.KafkaPorts != nil {
		listen("kafka", c.cfg.KafkaPorts[n.number])
	}
	var seeds []string
	for _, other := range c.nodes[:len(c.nodes)-c.joining] {
		if other != n {
			seeds = append(seeds, fmt.Sprintf(`"127.0.0.1:%d"`, c.portsOf(other, base).Peer))
		}
	}
	if len(seeds) > 0 {
		fmt.Fprintf(&b, "cluster.join = [%s]\n", strings.Join(seeds, ", "))
	}
	if err := os.WriteFile(n.path(".toml"), []byte(b.String()), 0o600); err != nil {
		return fmt.Errorf("write the configuration of %s: %w", n.cfg.Name, err)
	}
	return nil
}

func (c *Cluster) isFounder(n *Node) bool { return n.number < c.cfg.Nodes }

func (c *Cluster) portsOf(n *Node, base int) ownPorts {
	if !c.isFounder(n) {
		return n.ports
	}
	port := func(kind int) int { return c.port(base, kind, n.number) }
	return ownPorts{port(0), port(1), port(2), port(3), port(4)}
}
