package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/bubble"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Nodes is a fleet's cluster of three founders whose primaries stay where a test puts them. Machine i runs the replica ID i.
type Nodes struct {
	*Fleet

	Roster []config.Node
	Change func(*server.Config) // applies to every start; nil = none
	S      []*Node              // nil = not running

	firstLogins []*Raw // by node, of StartNodes
}

// StartNodes starts the founders, and waits until they know each other and accept logins.
func StartNodes(f *Fleet, change func(*server.Config)) *Nodes {
	f.T.Helper()
	n := &Nodes{Fleet: f, Change: change, S: make([]*Node, 3)}
	for i := range n.S {
		n.Roster = append(n.Roster, config.Node{
			Name: fmt.Sprint("n", i), Host: HostOf(i), ReplicaID: uint8(i), Ports: config.Ports{TCP: 8090, Replica: 18090},
		})
	}
	for i := range n.S {
		n.Restart(i)
	}
	for i := range n.S {
		n.firstLogins = append(n.firstLogins, n.Login(i))
	}
	// The partitions of a node that nobody has heard of yet would be led elsewhere.
	Eventually(f.T, func() bool {
		for i, s := range n.S {
			for j := range n.S {
				if i != j && !s.Host.Alive(uint64(j+1)) {
					return false
				}
			}
		}
		return true
	})
	return n
}

// As configures a node as the founder with an ID.
func (n *Nodes) As(id int) func(*server.Config) {
	return func(c *server.Config) {
		c.Cluster.Enabled, c.Cluster.Name, c.Cluster.Nodes, c.Cluster.Rebalance = true, "test", slices.Clone(n.Roster), false
		c.ReplicaID, c.NodeName, c.Sharding.Shards = id, "", 2
		if !bubble.Active() {
			c.Cluster.HeartbeatTimeout = 3 * time.Second // a busy machine must not cause elections
		}
		if n.Change != nil {
			n.Change(c)
		}
	}
}

func (n *Nodes) TryRestart(i int) error {
	err := n.Try(i, n.As(i))
	n.S[i] = n.Running[i]
	return err
}

func (n *Nodes) Restart(i int) {
	n.T.Helper()
	if err := n.TryRestart(i); err != nil {
		n.T.Fatalf("start n%d: %v", i, err)
	}
}

// Halt shuts a node down gracefully.
func (n *Nodes) Halt(i int) {
	if i < len(n.firstLogins) {
		_ = n.firstLogins[i].Conn.Close() // it sends no heartbeat, so the node would wait for it
	}
	n.Stop(i)
	n.S[i] = nil
}

// Crash kills a node.
func (n *Nodes) Crash(i int) {
	n.Kill(i)
	n.S[i] = nil
}

// Isolate blocks or unblocks all links between a node and its peers.
func (n *Nodes) Isolate(node int, on bool) {
	for other := range n.S {
		n.Block(node, other, on)
		n.Block(other, node, on)
	}
}

// Login logs in as root, as soon as the node can.
func (n *Nodes) Login(i int) *Raw {
	n.T.Helper()
	r := Dial(n.T, n.S[i])
	var a Answer
	Eventually(n.T, func() bool {
		a = r.Do(LoginBody("iggy", "iggy"))
		return a.Code() != wire.ErrTransientNotAccepted && a.Code() != wire.ErrTransientNotCommitted
	})
	var reply wire.LoginReply
	if payload, err := a.Payload(); err != nil || reply.Decode(payload) != nil {
		n.T.Fatalf("login on node %d: %v", i, err)
	}
	r.Session = reply.Session
	return r
}

// Follower is a node that does not lead the metadata.
func (n *Nodes) Follower() int { return (n.Leader() + 1) % len(n.S) }

// Leader is the node that leads the metadata.
func (n *Nodes) Leader() int {
	n.T.Helper()
	at := -1
	Eventually(n.T, func() bool {
		for i, s := range n.S {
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

// TopicOn makes a topic on the connection's node and waits until every node
// knows the primaries of all its partitions.
func (n *Nodes) TopicOn(r *Raw, partitions uint32, options ...wire.Option) (stream, topic wire.Identifier) {
	n.T.Helper()
	stream, topic = r.NewTopic(partitions, options...)
	n.Settled(stream, topic)
	return stream, topic
}

// Settled waits until all running nodes agree on the primaries of a topic.
func (n *Nodes) Settled(stream, topic wire.Identifier) []int {
	n.T.Helper()
	var led []int
	Eventually(n.T, func() bool {
		led = nil
		for _, s := range n.S {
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
				if at < 0 || at >= len(n.S) || n.S[at] == nil || !n.S[at].Host.Group(p.Group()).Status().Ready {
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

// Group is a partition's group on a node.
func (n *Nodes) Group(node int, stream, topic wire.Identifier, partition uint32) *replica.Group {
	n.T.Helper()
	_, t := n.S[node].Machine.Catalog().Topic(stream, topic)
	if t == nil {
		n.T.Fatalf("node %d does not know the topic", node)
	}
	return n.S[node].Host.Group(t.Partitions[partition].Group())
}

// Move puts the primary of a partition on a node.
func (n *Nodes) Move(stream, topic wire.Identifier, partition uint32, to int) {
	n.T.Helper()
	r := n.Login(to)
	defer func() { _ = r.Conn.Close() }()
	var rep wire.TransferLeaderReply
	r.Must(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: stream, Topic: topic, Partition: partition, Target: n.Roster[to].Name},
		&rep)
	if rep.Node != n.Roster[to].Name {
		n.T.Fatalf("moved to %s", rep.Node)
	}
	Eventually(n.T, func() bool { return n.Settled(stream, topic)[partition] == to })
}
