package services

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestReusedEpochWithOtherContentsIsAConflict(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		raw := fleet.Login(t, f.Running[1])
		producer := initTransactor(raw, "x")
		next := wantOutcome(raw, sendTransaction(raw, producer, "one", 0), wire.OutcomeCommitted, 0).Next
		for node := 1; node <= 3; node++ {
			raw = fleet.Login(t, f.Running[node])
			wantOutcome(raw, sendTransaction(raw, producer, "one", 0), wire.OutcomeCommitted, 0)
			wantOutcome(raw, producer, wire.OutcomeCommitted, 0)
			withOffset := sendTransaction(raw, producer, "one", 0)
			withOffset.Offsets = offsetIn("t", 0)
			for _, q := range []wire.Request{sendTransaction(raw, producer, "two", 0), sendTransaction(raw, producer, "one", 0, 0), withOffset} {
				if got := wantOutcome(raw, q, wire.OutcomeConflict, wire.ErrInvalidCommand).Next; got != next {
					t.Errorf("the next producer is %v, want %v", got, next)
				}
			}
		}
		newTxRig(t, f.Connect(1), "reader").has("t", "one")
	})
}

func offsetIn(topic string, partition uint32) []wire.TransactionOffset {
	return []wire.TransactionOffset{
		{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name(topic), Partition: partition},
	}
}

func TestTransactionWithADeadPartitionDoesNotBegin(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		r := newTxRig(t, f.Connect(1), "reader")
		r.topic("sole", client.TopicConfig{ReplicationFactor: 1})
		_, sole := f.Running[1].Store.Catalog().Topic(wire.Name("s"), wire.Name("sole"))
		dead := int(cluster.NodeID(sole.Partitions[0].Members[0]))
		f.Kill(dead)
		time.Sleep(8 * time.Second)
		raw := fleet.Login(t, f.Running[dead%3+1])
		producer := initTransactor(raw, "x")
		send, offset := sendTransaction(raw, producer, "lost", 0, 0), sendTransaction(raw, producer, "lost", 0)
		send.Sends[1].Topic, offset.Offsets = wire.Name("sole"), offsetIn("sole", 0)
		for _, q := range []*wire.CommitTransaction{send, offset} {
			began := time.Now()
			q.Producer = producer.Producer
			result := wantOutcome(raw, q, wire.OutcomeAborted, wire.ErrTransientNotAccepted)
			if took := time.Since(began); took > 3*time.Second || !strings.Contains(result.Refusal.Reason, "s/sole has no leader") {
				t.Errorf("after %v: %s", took, result.Refusal.Reason)
			}
			producer.Producer = result.Next
			producer.Producer = wantOutcome(raw, sendTransaction(raw, producer, "a", 0), wire.OutcomeCommitted, 0).Next
		}
	})
}

func TestReplacedTransactorStaysFencedAfterItsIDIsGone(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		zombie, successor, unnamed := newTxRig(t, f.Connect(1), "x"), newTxRig(t, f.Connect(2), "x"), newTxRig(t, f.Connect(3), "")
		successor.must(successor.commit("t", "successor"))
		for _, id := range []string{"x", unnamed.tr.ID()} {
			d, err := zombie.DescribeTransaction(zombie.ctx, id)
			zombie.must(err)
			for _, r := range []*client.Client{zombie.Client, successor.Client} { // at least one is not on the coordinator's node
				zombie.must(r.DeleteTransactionalID(t.Context(), d.Transaction))
			}
		}
		zombie.fails(zombie.commit("t", "zombie"), client.ErrFenced)
		zombie.fails(zombie.commit("t", "zombie"), client.ErrFenced)
		unnamed.must(unnamed.commit("t", "unnamed"))
		if got := slices.Sorted(slices.Values(unnamed.read("t"))); !slices.Equal(got, []string{"successor", "unnamed"}) {
			t.Errorf("the topic has %q", got)
		}
	})
}
