package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// removalNotice is what a removed node logs before it exits.
const removalNotice = "this node was removed from the cluster"

// unlistedKeys returns the settings by which a node that is not a founder describes itself.
func (c *Cluster) unlistedKeys(n *Node) map[string]string {
	keys := map[string]string{"node.name": quote(n.Name), "cluster.address": quote(c.PeerAddr(n.Index)), "http.address": quote(n.HTTPAddr())}
	if n.joins {
		var seeds []string
		for _, other := range c.nodes {
			if other != n {
				seeds = append(seeds, quote(other.direct))
			}
		}
		keys["cluster.join"] = "[" + strings.Join(seeds, ", ") + "]"
	}
	return keys
}

// KafkaAddr is the address of the node's Kafka listener. It needs Options.Kafka.
func (n *Node) KafkaAddr() string { return fmt.Sprintf("127.0.0.1:%d", n.cluster.ports.kafka(n.Index)) }

// EnableCluster makes a standalone node the first node of a cluster at its next start.
func (n *Node) EnableCluster() { n.unlisted = true }

// UseSeeds gives a node that is not a founder the addresses of all others, from its next start on.
func (n *Node) UseSeeds() { n.joins = true }

// ExpectRemoval allows the node to exit because it was removed from the cluster.
func (n *Node) ExpectRemoval() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leaving = true
}

// Died returns an error if the node has exited unexpectedly.
func (n *Node) Died() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.died
}

// MakeSpare empties the directory of a removed node, which then joins as a new node at its next start.
func (n *Node) MakeSpare() error {
	n.mu.Lock()
	n.leaving, n.unlisted, n.joins = false, true, true
	n.mu.Unlock()
	return n.Wipe()
}

// Placement asks the first running node for the nodes and the moves.
func (c *Cluster) Placement(ctx context.Context) (*wire.Placement, error) {
	var p wire.Placement
	return &p, c.any().Call(ctx, &wire.GetPlacement{}, &p)
}

// TopicPlacement asks the first running node for the replicas of a topic.
func (c *Cluster) TopicPlacement(ctx context.Context, stream, topic wire.Identifier) (*wire.TopicPlacement, error) {
	var p wire.TopicPlacement
	return &p, c.any().Call(ctx, &wire.GetTopicPlacement{Stream: stream, Topic: topic}, &p)
}

// Stable returns nil if the cluster has the given number of nodes, all active and reachable, every partition is fully replicated, and no
// move is running.
func (c *Cluster) Stable(ctx context.Context, nodes int) error {
	p, err := c.Placement(ctx)
	if err != nil {
		return err
	}
	unfit := func(n wire.NodePlacement) bool { return n.State != "active" || !n.Reachable }
	if len(p.Nodes) != nodes || slices.ContainsFunc(p.Nodes, unfit) || len(p.Moves) > 0 || p.UnderReplicated > 0 {
		return fmt.Errorf("the placement is %+v", *p)
	}
	return nil
}

// Balanced is Stable, and also requires that the replica counts of the nodes differ by at most one or are within 10 % of the mean.
func (c *Cluster) Balanced(ctx context.Context, nodes int) error {
	p, err := c.Placement(ctx)
	if err != nil {
		return err
	}
	var counts []int
	total := 0
	for _, n := range p.Nodes {
		counts, total = append(counts, int(n.Replicas)), total+int(n.Replicas)
	}
	least, most := slices.Min(counts), slices.Max(counts)
	if len(counts) != nodes || most-least > 1 && (10*nodes*most > 11*total || 10*nodes*least < 9*total) {
		return fmt.Errorf("the nodes hold %v replicas", counts)
	}
	return c.Stable(ctx, nodes)
}

// ReadReplicas reads a partition from each running node without forwarding, and returns its log. It fails unless the assigned nodes have
// equal replicas and the other nodes have none. Nothing may be sending or moving.
func (c *Cluster) ReadReplicas(ctx context.Context, p Partition) (log []Logged, err error) {
	placement, err := c.TopicPlacement(ctx, p.Stream, p.Topic)
	if err != nil {
		return nil, err
	}
	assigned := placement.Partitions[p.ID].Replicas
	if len(assigned) != int(placement.ReplicationFactor) {
		return nil, fmt.Errorf("%s is on %v, with a replication factor of %d", p, assigned, placement.ReplicationFactor)
	}
	var holders []string
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		replica, held, err := n.readReplica(ctx, p)
		switch {
		case err != nil:
			return nil, fmt.Errorf("read %s on %s: %w", p, n.Name, err)
		case !held:
			continue
		case holders != nil && !slices.EqualFunc(log, replica, Logged.equal):
			return nil, fmt.Errorf("%s differs: %d messages on %v, %d on %s", p, len(log), holders, len(replica), n.Name)
		}
		log, holders = replica, append(holders, n.Name)
	}
	if !slices.Equal(holders, slices.Sorted(slices.Values(assigned))) {
		return nil, fmt.Errorf("%s is assigned to %v, but is served by %v", p, assigned, holders)
	}
	return log, nil
}

func (m Logged) equal(other Logged) bool {
	return m.Offset == other.Offset && m.ID == other.ID && bytes.Equal(m.Payload, other.Payload)
}

// readReplica reads over a routing link, on which a node never forwards a poll.
func (n *Node) readReplica(ctx context.Context, p Partition) (log []Logged, held bool, err error) {
	link, err := n.login(ctx)
	if err != nil {
		return nil, false, err
	}
	defer link.Close()
	if err := link.Call(ctx, &wire.Capabilities{Version: wire.ExtensionVersion, Flags: wire.WantRoutingLink}, nil); err != nil {
		return nil, false, err
	}
	if err := link.Call(ctx, pollRequest(p, 0), nil); errors.Is(err, wire.ErrTransientNotAccepted) {
		return nil, false, nil
	}
	log, err = readLog(ctx, n.Name, link.Call, p, 0)
	return log, true, err
}
