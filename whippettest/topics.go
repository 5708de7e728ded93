package whippettest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// CreateTopic creates a topic as a Kafka client would, with the default replication factor, and waits until its partitions have leaders.
// Iggy clients find it in the stream "kafka", except that "shop.orders" becomes "orders" in the stream "shop" if that stream exists. For
// other settings, create the topic with a client. A majority of the nodes must be healthy: neither killed, paused nor isolated.
func (c *Cluster) CreateTopic(name string, partitions int) {
	c.t.Helper()
	call := fmt.Sprintf("CreateTopic(%q, %d)", name, partitions)
	switch {
	case !metadata.ValidKafkaName(name):
		c.fatalf("%s: a topic name has 1 to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-'", call)
	case partitions < 1 || partitions > wire.MaxPartitionsPerRequest:
		c.fatalf("%s: a new topic has 1 to %d partitions", call, wire.MaxPartitionsPerRequest)
	}
	mayHaveCreated := false
	c.await(call, func(ctx context.Context) error {
		c.t.Helper()
		healthy := c.requireQuorum(call)
		if err := c.checkFaultsKnown(healthy); err != nil {
			return err
		}
		err := healthy[0].controls.CreateTopic(ctx, name, uint32(partitions))
		switch exists := errors.Is(err, wire.ErrTopicNameAlreadyExists); {
		case err == nil, exists && mayHaveCreated:
			return nil
		case exists:
			c.fatalf("%s: the topic already exists", call)
		case errors.Is(err, wire.ErrTransientNotCommitted):
			mayHaveCreated = true
		case !errors.Is(err, wire.ErrTransientNotAccepted):
			c.fatalf("%s: %v", call, err)
		}
		return err
	})
	for partition := range partitions {
		c.awaitLeader(call, name, partition)
	}
}

// Leader returns the leader of a partition, which Iggy calls its primary. It waits until the leader is healthy (neither killed, paused nor
// isolated) and known to all healthy nodes, so after a fault it returns the new leader. A majority of the nodes, and of the partition's
// replicas, must be healthy.
//
// The topic has its Kafka name. For a topic that an Iggy client has created, that is "stream.topic".
func (c *Cluster) Leader(topic string, partition int) *Node {
	c.t.Helper()
	return c.awaitLeader(fmt.Sprintf("Leader(%q, %d)", topic, partition), topic, partition)
}

// MoveLeader transfers the leadership of a partition gracefully, and waits until all healthy nodes know. The target must be healthy and
// have a replica of the partition. The topic name and the need for a majority are as for [Cluster.Leader].
func (c *Cluster) MoveLeader(topic string, partition int, to *Node) {
	c.t.Helper()
	call := fmt.Sprintf("MoveLeader(%q, %d, %v)", topic, partition, to)
	if !slices.Contains(c.nodes, to) {
		c.fatalf("%s: the target is not a node of this cluster", call)
	}
	c.await(call, func(ctx context.Context) error {
		c.t.Helper()
		healthy := c.requireQuorum(call)
		at := indexOf(healthy, to.id)
		if at < 0 {
			c.fatalf("%s: the target is not healthy: %s", call, c.describeFaults())
		}
		p, err := c.agreedPartition(ctx, call, healthy, topic, partition)
		switch {
		case err != nil || p.Leader == to.id:
			return err
		case !slices.Contains(p.Replicas, uint8(to.id)):
			c.fatalf("%s: the target has no replica of the partition, whose replicas are on the nodes %v", call, p.Replicas)
		}
		if err := healthy[at].controls.Lead(ctx, topic, partition); err != nil {
			return err
		}
		return fmt.Errorf("the leadership returns to node %d", p.Leader) // the next attempt confirms the transfer
	})
}

func (c *Cluster) awaitLeader(call, topic string, partition int) *Node {
	c.t.Helper()
	var p machine.Partition
	c.await(call, func(ctx context.Context) (err error) {
		c.t.Helper()
		p, err = c.agreedPartition(ctx, call, c.requireQuorum(call), topic, partition)
		return err
	})
	return c.nodes[p.Leader]
}

// requireQuorum returns the healthy nodes, and fails the test unless they are a majority.
func (c *Cluster) requireQuorum(call string) []healthyNode {
	c.t.Helper()
	healthy := c.healthyNodes()
	if 2*len(healthy) <= len(c.nodes) {
		c.fatalf("%s: the cluster has no quorum: %s", call, c.describeFaults())
	}
	return healthy
}

// checkFaultsKnown returns an error until the healthy nodes know which nodes have a fault. Before that, they could place most replicas of a
// new partition on those.
func (c *Cluster) checkFaultsKnown(healthy []healthyNode) error {
	for _, n := range healthy {
		for _, other := range c.nodes {
			if n.controls.Reaches(uint8(other.id)) != (indexOf(healthy, other.id) >= 0) {
				return fmt.Errorf("%v has an outdated view of %v", n.Node, other)
			}
		}
	}
	return nil
}

// agreedPartition returns an error until all healthy nodes name the same healthy leader. It fails the test if waiting cannot help.
func (c *Cluster) agreedPartition(
	ctx context.Context, call string, healthy []healthyNode, topic string, id int,
) (machine.Partition, error) {
	c.t.Helper()
	var agreed machine.Partition
	for i, n := range healthy {
		p, err := n.controls.Partition(ctx, topic, id)
		up := slices.DeleteFunc(slices.Clone(p.Replicas), func(id uint8) bool { return indexOf(healthy, int(id)) < 0 })
		switch {
		case errors.Is(err, wire.ErrTopicNameNotFound):
			c.fatalf(`%s: topic not found; a topic that an Iggy client has created is named "stream.topic"`, call)
		case errors.Is(err, wire.ErrPartitionNotFound):
			c.fatalf("%s: the topic has no such partition; the first one is 0", call)
		case err != nil:
			return p, fmt.Errorf("%v: %w", n.Node, err)
		case 2*len(up) <= len(p.Replicas):
			c.fatalf("%s: the partition has no quorum: its replicas are on the nodes %v, and %s", call, p.Replicas, c.describeFaults())
		case indexOf(healthy, p.Leader) < 0:
			return p, fmt.Errorf("%v knows no healthy leader", n.Node)
		case i > 0 && p.Leader != agreed.Leader:
			return p, fmt.Errorf("the nodes disagree whether node %d or node %d leads", agreed.Leader, p.Leader)
		}
		agreed = p
	}
	return agreed, nil
}

func indexOf(nodes []healthyNode, id int) int {
	return slices.IndexFunc(nodes, func(n healthyNode) bool { return n.id == id })
}
