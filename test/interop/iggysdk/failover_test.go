package iggysdk

import (
	"context"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// fault takes a node out of service, and returns the function that brings it back.
type fault func(t *testing.T, c *harness.Cluster, node *harness.Node) (repair func() error)

func stop(t *testing.T, _ *harness.Cluster, node *harness.Node) func() error {
	check(t, node.Stop(t.Context()))
	return node.Start
}

func kill(t *testing.T, _ *harness.Cluster, node *harness.Node) func() error {
	check(t, node.Kill())
	return node.Start
}

// hang freezes the process, whose connections stay open.
func hang(t *testing.T, _ *harness.Cluster, node *harness.Node) func() error {
	check(t, node.Pause())
	return node.Resume
}

// isolate stops all traffic between the node and its peers. Clients still reach it.
func isolate(_ *testing.T, c *harness.Cluster, node *harness.Node) func() error {
	var links []*harness.Proxy
	for _, peer := range c.Nodes() {
		if peer != node {
			links = append(links, c.PeerProxy(node.Index, peer.Index), c.PeerProxy(peer.Index, node.Index))
		}
	}
	for _, link := range links {
		link.Stall()
	}
	return func() error {
		for _, link := range links {
			link.Heal()
		}
		return nil
	}
}

// step is one failover. In its name, "Configured" is the node that the clients know, and "Leader" the metadata leader.
type step struct {
	name                 string
	fault                fault
	node, metadataLeader int
}

func TestFailover(t *testing.T) {
	t.Parallel()
	workloads := runFailovers(t, []step{
		{"StopFollower", stop, 1, 2},
		{"StopConfiguredLeader", stop, configuredNode, configuredNode},
		{"KillFollower", kill, 2, 1},
		{"KillLeader", kill, 1, 1},
		{"KillConfigured", kill, configuredNode, 2},
		{"IsolateFollower", isolate, 1, 2},
		{"IsolateConfiguredLeader", isolate, configuredNode, configuredNode},
	})
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	for _, w := range workloads {
		if retried := w.retriedSends(); len(retried) > 0 {
			t.Errorf("%s: the application had to retry the sends of records %v", w.topic, retried)
		}
		for _, a := range w.applications {
			check(t, a.stop(ctx))
		}
	}
}

// No server can answer a request that a hung node has received, so here a send may time out. So may a commit, which then
// fails the Go consumer's shutdown.
func TestHungNode(t *testing.T) {
	t.Parallel()
	if _, ok := selectedSDK(t).(nodeSDK); ok {
		t.Skip("the Node.js SDK keeps its link and its routes to a hung node, even when it resolves a send")
	}
	runFailovers(t, []step{
		{"Follower", hang, 2, 1},
		{"ConfiguredLeader", hang, configuredNode, configuredNode},
	})
}

// runFailovers keeps each step's node out of service until all clients have made progress on every partition. The busy clients send and
// read throughout. The idle ones have used every partition before the fault, and get their next records only after the failover.
func runFailovers(t *testing.T, steps []step) []*workload {
	command := selectedSDK(t).application(t)
	c := harness.New(t, harness.Options{Nodes: 3, PeerProxies: true, Spread: true, Rebalance: true})
	check(t, c.WaitConnected(t.Context()))
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	busy := startWorkload(t, c, command, "busy", 2, fail)
	idle := startWorkload(t, c, command, "idle", 1, fail)

	producing, stopProducing := context.WithCancel(ctx)
	var producer sync.WaitGroup
	producer.Go(func() { busy.produce(producing, math.MaxInt) })
	defer producer.Wait()
	defer stopProducing()

	// Fifty records take a second, which is also the interval of the consumers' automatic commits.
	awaitProgress := func(t *testing.T) {
		t.Helper()
		busy.awaitDelivery(ctx, t, busy.sent()+50)
		idle.sendRound(ctx, t)
	}
	reportPauses := func(t *testing.T, name string, event func()) {
		t.Helper()
		began := time.Now()
		firstBusy := busy.sent() - 1
		firstIdle := idle.sent()
		event()
		awaitProgress(t)
		t.Logf("%s in %.0f s, longest pauses: %s; %s", name, time.Since(began).Seconds(), busy.longestPauses(firstBusy),
			idle.longestPauses(firstIdle))
	}
	for _, step := range steps {
		passed := t.Run(step.name, func(t *testing.T) {
			check(t, c.TransferMetadata(ctx, step.metadataLeader))
			restorePrimaries(t, c, busy.topic, step.node)
			restorePrimaries(t, c, idle.topic, step.node)
			awaitProgress(t)

			var repair func() error
			reportPauses(t, "failover", func() { repair = step.fault(t, c, c.Node(step.node)) })
			reportPauses(t, "return", func() {
				check(t, repair())
				check(t, c.WaitConnected(ctx))
			})
		})
		if !passed {
			t.FailNow()
		}
	}

	stopProducing()
	producer.Wait()
	workloads := []*workload{busy, idle}
	for _, w := range workloads {
		w.awaitDelivery(ctx, t, w.sent())
		w.verifyLogs(t, c)
	}
	return workloads
}

// restorePrimaries moves each primary to its preferred node without waiting for the balancer, and checks that the given node has one.
func restorePrimaries(t *testing.T, c *harness.Cluster, topic string, node int) {
	t.Helper()
	affected := false
	for id := range uint32(partitions) {
		p := harness.Partition{Stream: wire.Name(stream), Topic: wire.Name(topic), ID: id}
		group, err := c.Primary(t.Context(), p)
		check(t, err)
		check(t, c.Transfer(t.Context(), p, group.Preferred))
		affected = affected || group.Preferred == node
	}
	if !affected {
		t.Fatalf("%s leads no partition of %s, so its failure would test nothing", harness.NodeName(node), topic)
	}
}
