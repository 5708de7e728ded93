package whippettest

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/server"
)

// Node is a node of a [Cluster]. Its addresses and its data outlive a kill or a restart.
//
// [Node.Kill], [Node.Pause] and [Node.Isolate] take effect before they return, and do not wait for a failover; [Cluster.Leader] does.
// [Node.Restart], [Node.Resume] and [Node.Heal] end these faults. The call that ends the cluster's last fault also waits until all
// replicas have caught up, so that the next fault meets a healthy cluster.
type Node struct {
	c           *Cluster
	id          int
	host        string // on the simulated network
	iggy, kafka endpoint
	registry    endpoint // zero if it is disabled
	config      *server.Config

	// Guarded by c.mu.
	disk             *vfs.Mem
	process          *process // nil = killed
	paused, isolated bool
}

// ID returns the node's index in [Cluster.Nodes], which is also its Kafka broker ID.
func (n *Node) ID() int { return n.id }

// String returns a name such as "node 0".
func (n *Node) String() string { return fmt.Sprint("node ", n.id) }

// Addr returns host:port of the listener for Iggy clients.
func (n *Node) Addr() string { return n.iggy.public }

// KafkaAddr returns host:port of the listener for Kafka clients.
func (n *Node) KafkaAddr() string { return n.kafka.public }

// SchemaRegistryURL returns a client's schema.registry.url, or "" without [WithSchemaRegistry]. In virtual time, the client's transport
// must use [Cluster.DialContext].
func (n *Node) SchemaRegistryURL() string { return registryURL(n.config, n.registry.public) }

// ConnectionString returns a connection string for any Iggy client, with the root user and this node.
func (n *Node) ConnectionString() string { return connectionString(n.Addr()) }

// Kill crashes the node, like SIGKILL: it hands over no leadership, answers no pending request, and writes nothing more. Its connections
// close, and new ones are refused. What it has written stays for [Node.Restart]. Killing a paused node ends the pause.
func (n *Node) Kill() {
	n.c.t.Helper()
	n.change("Kill", func() (misuse string) {
		if n.process == nil {
			return "is already killed"
		}
		n.kill()
		return ""
	})
}

// Restart starts a killed node again. A running node is first shut down gracefully, as in a rolling restart. An isolated node stays
// isolated, and a paused one must first be resumed or killed.
func (n *Node) Restart() {
	n.c.t.Helper()
	var running *process
	n.change("Restart", func() (misuse string) {
		switch running = n.process; {
		case n.paused:
			return "is paused: call Resume or Kill first"
		case running == nil:
		case !running.serving:
			return "is already restarting"
		default:
			running.serving = false
			running.terminate()
		}
		return ""
	})
	if running != nil && !n.awaitShutdown(running) {
		return
	}
	n.start("Restart")
	n.c.awaitRecovery("Restart")
}

// Pause stops all of the node's traffic, with clients and with other nodes, as if its process hung. Its connections stay open and new ones
// are accepted, but nothing arrives in either direction until [Node.Resume]. Unlike with SIGSTOP, the node's timers keep running.
func (n *Node) Pause() {
	n.c.t.Helper()
	n.change("Pause", func() (misuse string) {
		switch {
		case n.process == nil:
			return "is killed"
		case n.paused:
			return "is already paused"
		}
		n.setPaused(true)
		return ""
	})
}

// Resume ends a pause. The traffic that was held back arrives.
func (n *Node) Resume() {
	n.c.t.Helper()
	n.change("Resume", func() (misuse string) {
		switch {
		case n.process == nil:
			return "is killed: call Restart"
		case !n.paused:
			return "is not paused"
		}
		n.setPaused(false)
		return ""
	})
	n.c.awaitRecovery("Resume")
}

// Isolate drops all traffic between the node and the other nodes until [Node.Heal], as in a network partition. Clients still reach it.
func (n *Node) Isolate() {
	n.c.t.Helper()
	n.change("Isolate", func() (misuse string) {
		switch {
		case len(n.c.nodes) == 1:
			return "is the only node; Pause cuts it off from its clients"
		case n.isolated:
			return "is already isolated"
		}
		n.setIsolated(true)
		return ""
	})
}

// Heal reconnects an isolated node to the nodes that are not isolated.
func (n *Node) Heal() {
	n.c.t.Helper()
	n.change("Heal", func() (misuse string) {
		if !n.isolated {
			return "is not isolated"
		}
		n.setIsolated(false)
		return ""
	})
	n.c.awaitRecovery("Heal")
}

// change calls apply with c.mu held. It fails the test if apply returns a predicate about the node that forbids the call.
func (n *Node) change(call string, apply func() (misuse string)) {
	n.c.t.Helper()
	n.c.mu.Lock()
	misuse := "belongs to a test that has ended"
	if !n.c.closed {
		misuse = apply()
	}
	n.c.mu.Unlock()
	if misuse != "" {
		n.c.fatalf("%s: %v %s", call, n, misuse)
	}
}

// fault returns what is wrong with the node, or "". It requires c.mu.
func (n *Node) fault() string {
	switch {
	case n.process == nil:
		return "killed"
	case n.paused:
		return "paused"
	case n.isolated:
		return "isolated"
	case !n.process.serving:
		return "restarting"
	}
	return ""
}

// setPaused requires c.mu.
func (n *Node) setPaused(on bool) {
	n.paused = on
	n.c.network.Freeze(n.host, on)
}

// setIsolated requires c.mu.
func (n *Node) setIsolated(on bool) {
	n.isolated = on
	for _, other := range n.c.nodes {
		if other != n {
			n.c.network.Cut(n.host, other.host, on || other.isolated)
			n.c.network.Cut(other.host, n.host, on || other.isolated)
		}
	}
}
