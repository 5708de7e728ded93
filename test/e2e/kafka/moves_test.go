package kafka

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestCancelledReassignmentKeepsTheReplica(t *testing.T) {
	const records = 8
	r := startNodes(t, 3, stableLeaders+`cluster.move_rate = "1 MiB"`)
	kafka := r.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(kafka)
	r.eventually("the topic", func() bool {
		_, err := admin.CreateTopic(r.ctx, 1, 1, nil, topic)
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
	})
	for range records {
		must(0, kafka.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Value: make([]byte, 900_000)}).FirstErr())
	}
	replicas := func() []int32 { return must(admin.ListTopics(r.ctx, topic))[topic].Partitions[0].Replicas }
	alter := func(replicas ...int32) error {
		return must(admin.AlterPartitionAssignments(r.ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}}))[topic][0].Err
	}
	moving := func() bool {
		return len(must(admin.ListPartitionReassignments(r.ctx, kadm.TopicsSet{topic: {0: {}}}))) > 0
	}
	var before []int32
	r.eventually("a move that is cancelled before it ends", func() bool {
		before = replicas()
		return len(before) == 1 && alter((before[0]+1)%3) == nil && alter() == nil
	})
	r.eventually("the end of the cancellation", func() bool { return !moving() && slices.Equal(replicas(), before) })
	if err := alter(); !errors.Is(err, kerr.NoReassignmentInProgress) {
		t.Errorf("second cancellation: %v", err)
	}
	if last := must(kafka.ProduceSync(r.ctx, &kgo.Record{Topic: topic}).First()); last.Offset != records {
		t.Errorf("the next record has offset %d", last.Offset)
	}

	// kafka-reassign-partitions --verify compares the order, and Kafka's own plans are cyclic.
	must(admin.CreateTopic(r.ctx, 1, 3, nil, "full"))
	r.eventually("the order of the reassignment", func() bool {
		order := []int32{1, 2, 0}
		must(admin.AlterPartitionAssignments(r.ctx, kadm.AlterPartitionAssignmentsReq{"full": {0: order}}))
		return slices.Equal(must(admin.ListTopics(r.ctx, "full"))["full"].Partitions[0].Replicas, order)
	})
}

func TestRemovedNodeLosesNothingAndForcesNoRebalance(t *testing.T) {
	if os.Getenv("WHIPPET_SLOW") == "" {
		t.Skip("needs WHIPPET_SLOW=1")
	}
	r := startNodes(t, 4, "")
	stop, total := make(chan struct{}), make(chan int, 1)
	go func() { total <- r.produce(stop) }()
	r.awaitProgress(func() {})

	var interruptions atomic.Int32
	interrupt := func(context.Context, *kgo.Client, map[string][]int32) { interruptions.Add(1) }
	member := r.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.RequestRetries(1000),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.OnPartitionsLost(interrupt), kgo.OnPartitionsRevoked(interrupt))
	var next [partitions]int64
	read := 0
	consume := func() {
		ctx, cancel := context.WithTimeout(r.ctx, time.Second)
		defer cancel()
		records := member.PollFetches(ctx).Records()
		for _, record := range records {
			p := record.Partition
			if want := strconv.FormatInt(next[p]*partitions+int64(p), 10); string(record.Value) != want {
				t.Fatalf("partition %d, offset %d: read %s, want %s", p, record.Offset, record.Value, want)
			}
			next[p], read = next[p]+1, read+1
		}
		r.eventually("a commit", func() bool { return member.CommitRecords(r.ctx, records...) == nil })
	}
	r.eventually("the first record", func() bool { consume(); return read > 0 })
	id, generation := member.GroupMetadata()
	interruptions.Store(0)

	observer, iggy := r.client(), must(client.New(r.cluster.Options()))
	defer iggy.Close()
	must(0, iggy.Connect(r.ctx))
	victim := r.cluster.Nodes()[r.coordinator(observer)]
	r.eventually("the start of the removal", func() bool { return iggy.RemoveNode(r.ctx, wire.RemoveNode{Name: victim.Name()}) == nil })
	r.eventually("the end of the removal", func() bool {
		consume()
		r.askLeader(observer)
		select {
		case <-victim.Process().Done():
			return true
		default:
			return false
		}
	})
	r.awaitProgress(consume)
	close(stop)
	sent := <-total
	r.eventually("the last record", func() bool { consume(); return read >= sent })
	if got := r.committed(observer); got != int64(sent) || read != sent {
		t.Errorf("%d records were sent, %d read and %d committed", sent, read, got)
	}
	if nowID, now := member.GroupMetadata(); nowID != id || now != generation || interruptions.Load() > 0 {
		t.Errorf("member %s of generation %d became %s of %d, after %d interruptions", id, generation, nowID, now, interruptions.Load())
	}
}
