package services

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// configureWithout changes the queue while a node is cut off from the metadata leader. It returns a worker on that node.
func (w rawWorker) configureWithout(f *fleet.Fleet, n *fleet.Nodes, node int, cfg client.QueueConfig) (_ rawWorker, catchUp func()) {
	status := w.manage(&wire.GetQueues{QueueRef: w.QueueRef}, 0).Queues[0]
	leader := n.Leader()
	admin, lagging := f.Connect(leader), rawWorker{n.Login(node), w.QueueRef}
	if _, err := admin.EnsureTopic(f.T.Context(), "dead", "letters", client.TopicConfig{Partitions: 1}); err != nil {
		f.T.Fatal(err)
	}
	f.Settle()
	f.CutLinks(true, node, leader)
	if err := admin.UpdateQueue(f.T.Context(), status.Stream, status.Topic, "q", cfg); err != nil {
		f.T.Fatal(err)
	}
	return lagging, func() { f.CutLinks(false, node, leader) }
}

func TestQueuePrimaryWithStaleCatalogKeepsRejectedMessages(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, w := startQueueNodes(f)
		node := n.Follower()
		w.put(uint32(node), "skipped", "dead")
		reject := func(w rawWorker, text string) {
			acks := w.expect(1, 1, time.Second, text)
			acks[0].Kind = wire.AckReject
			w.Must(&wire.AcknowledgeMessages{QueueRef: w.QueueRef, Acks: acks}, new(wire.Deliveries))
		}
		reject(w, "skipped#1")
		fleet.Eventually(t, func() bool { return w.progress()[node].Start == 1 })
		lagging, catchUp := w.configureWithout(f, n, node, client.QueueConfig{DeadLetterTopic: "dead/letters"})
		reject(lagging, "dead#1")
		catchUp()
		fleet.Eventually(t, func() bool { return len(n.S[node].Catalog().Queue("q").Configs) > 0 && w.progress()[node].Start == 2 })
		if p := w.progress()[node]; p.DeadLettered != 1 {
			t.Fatalf("want one dead letter, got %+v", p)
		}
	})
}

func TestNewQueuePrimaryWithStaleCatalogKeepsTheOrder(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, w := startQueueNodes(f)
		node, partition := n.Follower(), uint32(n.Follower()+1)%3
		m := wire.Message{Payload: []byte("a"), Headers: wire.KeyHeaders([]byte("key"), false)}
		batch, err := wire.BuildBatch(nil, []wire.Message{m, m})
		if err != nil {
			t.Fatal(err)
		}
		w.Must(&wire.SendMessages{Stream: w.Stream, Topic: w.Topic, Partitioning: wire.PartitionID(partition), Batch: batch}, nil)
		lagging, catchUp := w.configureWithout(f, n, node, client.QueueConfig{Configs: map[string]string{wire.QueueOrderByKey: "true"}})
		if err := n.Group(int(partition), w.Stream, w.Topic, partition).TransferLeader(t.Context(), uint64(node)+1); err != nil {
			t.Fatal(err)
		}
		if n.S[node].Catalog().Queue("q").Settings.OrderByKey {
			t.Fatal("the new primary does not lag")
		}
		time.AfterFunc(5*time.Second, catchUp)
		lagging.expect(1, 9, 20*time.Second, "a#1")
	})
}
