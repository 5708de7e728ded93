package server

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/bubble"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

// nodes is a fleet's cluster of three founders whose primaries stay where a test puts them. Machine i runs the replica ID i.
type nodes struct {
	*fleet

	roster []config.Node
	change func(*Config) // applies to every start; nil = none
	s      []*fleetNode  // nil = not running
}

// startNodes starts the founders, and waits until they know each other and accept logins.
func startNodes(f *fleet, change func(*Config)) *nodes {
	f.t.Helper()
	n := &nodes{fleet: f, change: change, s: make([]*fleetNode, 3)}
	for i := range n.s {
		n.roster = append(n.roster, config.Node{
			Name: fmt.Sprint("n", i), Host: hostOf(i), ReplicaID: uint8(i), Ports: config.Ports{TCP: 8090, Replica: 18090},
		})
	}
	for i := range n.s {
		n.restart(i)
	}
	for i := range n.s {
		n.login(i)
	}
	// The partitions of a node that nobody has heard of yet would be led elsewhere.
	eventually(f.t, func() bool {
		for i, s := range n.s {
			for j := range n.s {
				if i != j && !s.Host.Alive(uint64(j+1)) {
					return false
				}
			}
		}
		return true
	})
	return n
}

// as configures a node as the founder with an ID.
func (n *nodes) as(id int) func(*Config) {
	return func(c *Config) {
		c.Cluster.Enabled, c.Cluster.Name, c.Cluster.Nodes, c.Cluster.Rebalance = true, "test", slices.Clone(n.roster), false
		c.ReplicaID, c.NodeName, c.Sharding.Shards = id, "", 2
		if !bubble.Active() {
			c.Cluster.HeartbeatTimeout = 3 * time.Second // a busy machine must not cause elections
		}
		if n.change != nil {
			n.change(c)
		}
	}
}

func (n *nodes) tryRestart(i int) error {
	err := n.try(i, n.as(i))
	n.s[i] = n.running[i]
	return err
}

func (n *nodes) restart(i int) {
	n.t.Helper()
	if err := n.tryRestart(i); err != nil {
		n.t.Fatalf("start n%d: %v", i, err)
	}
}

// halt shuts a node down gracefully.
func (n *nodes) halt(i int) {
	n.stop(i)
	n.s[i] = nil
}

// crash kills a node.
func (n *nodes) crash(i int) {
	n.kill(i)
	n.s[i] = nil
}

// isolate blocks or unblocks all links between a node and its peers.
func (n *nodes) isolate(node int, on bool) {
	for other := range n.s {
		n.block(node, other, on)
		n.block(other, node, on)
	}
}

// login logs in as root, as soon as the node can.
func (n *nodes) login(i int) *raw {
	n.t.Helper()
	r := dial(n.t, n.s[i])
	var a answer
	eventually(n.t, func() bool {
		a = r.do(loginBody("iggy", "iggy"))
		return a.code() != wire.ErrTransientNotAccepted && a.code() != wire.ErrTransientNotCommitted
	})
	var reply wire.LoginReply
	if payload, err := a.payload(); err != nil || reply.Decode(payload) != nil {
		n.t.Fatalf("login on node %d: %v", i, err)
	}
	r.session = reply.Session
	return r
}

// follower is a node that does not lead the metadata.
func (n *nodes) follower() int { return (n.leader() + 1) % len(n.s) }

// leader is the node that leads the metadata.
func (n *nodes) leader() int {
	n.t.Helper()
	at := -1
	eventually(n.t, func() bool {
		for i, s := range n.s {
			if s != nil {
				if st := s.Metadata.Status(); st.Leader == s.Self && st.Ready {
					at = i
					return true
				}
			}
		}
		return false
	})
	return at
}

// topicOn makes a topic on the connection's node and waits until every node
// knows the primaries of all its partitions.
func (n *nodes) topicOn(r *raw, partitions uint32, options ...wire.Option) (stream, topic wire.Identifier) {
	n.t.Helper()
	stream, topic = r.topic(partitions, options...)
	n.settled(stream, topic)
	return stream, topic
}

// settled waits until all running nodes agree on the primaries of a topic.
func (n *nodes) settled(stream, topic wire.Identifier) []int {
	n.t.Helper()
	var led []int
	eventually(n.t, func() bool {
		led = nil
		for _, s := range n.s {
			if s == nil {
				continue
			}
			_, t := s.Machine.Catalog().Topic(stream, topic)
			if t == nil {
				return false
			}
			var here []int
			for _, p := range t.Partitions {
				g := s.Host.Group(p.Group())
				if g == nil {
					return false
				}
				at := int(g.Status().Leader) - 1 // read once: it changes during a transfer
				if at < 0 || at >= len(n.s) || n.s[at] == nil || !n.s[at].Host.Group(p.Group()).Status().Ready {
					return false
				}
				here = append(here, at)
			}
			if led != nil && !slices.Equal(led, here) {
				return false
			}
			led = here
		}
		return led != nil
	})
	return led
}

// group is a partition's group on a node.
func (n *nodes) group(node int, stream, topic wire.Identifier, partition uint32) *replica.Group {
	n.t.Helper()
	_, t := n.s[node].Machine.Catalog().Topic(stream, topic)
	if t == nil {
		n.t.Fatalf("node %d does not know the topic", node)
	}
	return n.s[node].Host.Group(t.Partitions[partition].Group())
}

// move puts the primary of a partition on a node.
func (n *nodes) move(stream, topic wire.Identifier, partition uint32, to int) {
	n.t.Helper()
	r := n.login(to)
	defer func() { _ = r.nc.Close() }()
	var rep wire.TransferLeaderReply
	r.must(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: stream, Topic: topic, Partition: partition, Target: n.roster[to].Name},
		&rep)
	if rep.Node != n.roster[to].Name {
		n.t.Fatalf("moved to %s", rep.Node)
	}
	eventually(n.t, func() bool { return n.settled(stream, topic)[partition] == to })
}
