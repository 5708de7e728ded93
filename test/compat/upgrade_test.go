package compat

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

var upgradeNodes = flag.Int("nodes", 3, "size of the cluster of TestRollingUpgrade, at least 3")

// TestRollingUpgrade replaces the binary of the previous release by this build, one node at a time and under load. One node is rolled back
// on the way. The upgrade moves nothing, and the cluster can grow afterwards.
func TestRollingUpgrade(t *testing.T) {
	if !harness.Slow() {
		t.Skip("needs WHIPPET_SLOW=1")
	}
	current, err := harness.Binary("")
	must(t, err)
	nodes := *upgradeNodes
	released := harness.PreviousBinary(t)
	t.Setenv(harness.BinaryVariable, released)
	settings := encryption()
	if nodes > 3 { // each step needs a replica on the node that it stops
		settings["cluster.default_replication_factor"] = `"all"`
	}
	c := harness.New(t, harness.Options{Nodes: nodes, Spares: 1, Kafka: true, KafkaFounders: true, Set: settings})
	stream, topic := wire.Name("orders"), wire.Name("events")
	must(t, c.Topic(bounded(t), "orders", "events", upgradePartitions))
	var before int
	harness.Eventually(t, harness.Patience, "the release's cluster version", func(context.Context) error {
		if before = c.LoggedVersion(); before == 0 {
			return harness.ErrNotYet
		}
		return nil
	})

	checker := harness.NewChecker()
	first, _ := c.Client(t, 0)
	second, _ := c.Client(t, 2)
	load := harness.Load{Stream: stream, Topic: topic, Partitions: []uint32{0, 1, 2, 3, 4, 5}}.Start(checker, first, second)
	type step struct {
		node   int
		binary string
	}
	steps := []step{{0, current}, {1, current}, {1, released}}
	for node := 1; node < nodes; node++ {
		steps = append(steps, step{node, current})
	}
	for i, step := range steps {
		// The node that is stopped leads a partition, and node 0, the first to be upgraded, the metadata.
		c.MustPlace(t, stream, topic, 0, 1, 2, step.node)
		must(t, c.TransferMetadata(bounded(t), 0))
		must(t, c.Topic(bounded(t), "orders", fmt.Sprint("step-", i), 1))
		load.MustFlow(t, harness.Patience, 500)
		checkJob := useServices(t, c, first, fmt.Sprint("services-", i))
		n := c.Node(step.node)
		must(t, n.Stop(bounded(t)))
		load.MustFlow(t, harness.Patience, 500)
		if got := c.LoggedVersion(); got != before {
			t.Fatalf("step %d: the cluster version rose from %d to %d before all nodes were upgraded", i, before, got)
		}
		t.Setenv(harness.BinaryVariable, step.binary)
		must(t, n.Start())
		must(t, n.WaitReady(t.Context(), harness.Patience))
		checkJob()
	}
	harness.Eventually(t, harness.Patience, "the new cluster version", func(context.Context) error {
		if got := c.LoggedVersion(); got != int(metadata.Newest) {
			return fmt.Errorf("it is %d", got)
		}
		return nil
	})
	t.Logf("cluster version %d to %d", before, metadata.Newest)
	writeTransactions(t, c.Node(0).KafkaAddr(), "orders.step-0") // the release has created this topic
	checkNothingMoves(t, c, nodes)

	must(t, c.Node(nodes).Start())
	harness.Eventually(t, 3*time.Minute, "the new node's share of the replicas", func(ctx context.Context) error {
		return c.Balanced(ctx, nodes+1)
	})
	load.MustFlow(t, harness.Patience, 500)
	load.MustStop(t)
	checker.MustVerify(t, c, stream, topic)
	checkTransactions(t, c.Node(nodes).KafkaAddr(), "orders.step-0")
	for i := range steps {
		must(t, c.WaitTopic(bounded(t), stream, wire.Name(fmt.Sprint("step-", i)), 1))
	}
}

const upgradePartitions = 6

// useServices runs transactions in a new topic, and locks their messages in an ordered queue. The returned function finishes those jobs.
func useServices(t *testing.T, c *harness.Cluster, cl *client.Client, topic string) func() {
	for _, name := range []string{topic, topic + "-dead"} {
		must(t, c.Topic(bounded(t), "kafka", name, 1))
	}
	writeTransactions(t, c.Node(1).KafkaAddr(), topic)
	config := client.QueueConfig{OrderByKey: true, LockDuration: time.Hour, DeadLetterTopic: topic + "-dead"}
	must(t, cl.CreateQueue(bounded(t), "kafka", topic, topic, config))
	queue := cl.Queue("kafka", topic, topic)
	receipts := receive(t, queue, "first", "last")
	return func() {
		acknowledge(t, queue, wire.AckAccept, receipts[0])
		acknowledge(t, queue, wire.AckReject, receipts[1])
		(&site{client: cl}).awaitValues(t, topic+"-dead", "[0=last]")
		checkTransactions(t, c.Node(2).KafkaAddr(), topic)
	}
}

// checkNothingMoves watches an upgraded cluster for longer than balancing pauses after a restart.
func checkNothingMoves(t *testing.T, c *harness.Cluster, nodes int) {
	const balancingPause = time.Minute
	for end := time.Now().Add(balancingPause + 10*time.Second); time.Now().Before(end); <-time.After(time.Second) {
		for _, n := range c.Nodes()[:nodes] {
			if log := n.Log(); strings.Contains(log, "move started") || strings.Contains(log, "changing membership") {
				t.Fatalf("%s has logged a move", n.Name)
			}
		}
	}
	placement, err := c.TopicPlacement(bounded(t), wire.Name("orders"), wire.Name("events"))
	must(t, err)
	for _, p := range placement.Partitions {
		if int(placement.ReplicationFactor) != nodes || len(p.Replicas) != nodes {
			t.Fatalf("every node should have kept every partition: %+v", placement)
		}
	}
}
