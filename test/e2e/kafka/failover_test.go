// Package kafka tests franz-go against three real processes.
package kafka

import (
	"context"
	"errors"
	"hash/crc32"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

const (
	topic      = "t"
	partitions = 3
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type position struct {
	partition int32
	offset    int64
}

// rig is a cluster, and what its clients have been told.
type rig struct {
	t       *testing.T
	ctx     context.Context
	cluster *localnode.Cluster
	seeds   []string
	leaders map[[2]int32]int32 // by partition and epoch

	mu    sync.Mutex
	acked map[position]string
}

func startRig(t *testing.T) *rig { return startNodes(t, 3, "") }

// stableLeaders keeps a stall of the machine from starting an election.
const stableLeaders = "cluster.heartbeat_timeout = \"5 s\"\n"

// startStableRig is for tests that stop no node, and expect no election.
func startStableRig(t *testing.T) *rig { return startNodes(t, 3, stableLeaders) }

// startNodes starts a cluster with additional lines of configuration, and makes the test parallel.
func startNodes(t *testing.T, nodes int, settings string) *rig {
	t.Parallel()
	program := must(testbin.Whippet())
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	ports, release, err := localnode.KafkaPorts(0, nodes)
	must(0, err)
	t.Cleanup(release)
	r := &rig{t: t, ctx: ctx, leaders: map[[2]int32]int32{}, acked: map[position]string{}}
	r.cluster = must(localnode.StartCluster(ctx, localnode.ClusterConfig{
		Executable: program, Dir: t.TempDir(), Nodes: nodes, KafkaPorts: ports,
		Settings: "kafka.anonymous_user = \"iggy\"\nkafka.default_partitions = " + strconv.Itoa(partitions) + "\n" + settings,
	}))
	t.Cleanup(func() { _ = r.cluster.Stop() })
	for _, port := range ports {
		r.seeds = append(r.seeds, net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	}
	return r
}

func (r *rig) client(opts ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append(opts, kgo.SeedBrokers(r.seeds...), kgo.MetadataMinAge(50*time.Millisecond))...))
	r.t.Cleanup(c.Close)
	return c
}

func (r *rig) eventually(what string, ok func() bool) {
	r.t.Helper()
	testwait.Slow.For(r.t, what, ok)
}

// askLeader asks every node, checks that no epoch has two leaders, and returns the leader of partition 0 or -1.
func (r *rig) askLeader(c *kgo.Client) int32 {
	leader := int32(-1)
	for _, seed := range c.SeedBrokers() {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}
		resp, err := req.RequestWith(r.ctx, seed)
		if err != nil {
			continue // the node is down
		}
		for _, p := range resp.Topics[0].Partitions {
			key := [2]int32{p.Partition, p.LeaderEpoch}
			if other, known := r.leaders[key]; p.Leader < 0 {
				continue
			} else if known && other != p.Leader {
				r.t.Errorf("partition %d has leaders %d and %d in epoch %d", p.Partition, other, p.Leader, p.LeaderEpoch)
			}
			if r.leaders[key] = p.Leader; p.Partition == 0 {
				leader = p.Leader
			}
		}
	}
	return leader
}

// produce sends ascending numbers, round robin, until stop is closed. It returns how many.
func (r *rig) produce(stop <-chan struct{}) (sent int) {
	c := r.client(kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MaxBufferedRecords(100), kgo.StopProducerOnDataLossDetected())
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-stop:
			must(0, c.Flush(r.ctx))
			return sent
		case <-tick:
		}
		for p := range int32(partitions) {
			c.Produce(r.ctx, &kgo.Record{Topic: topic, Partition: p, Value: strconv.AppendInt(nil, int64(sent), 10)}, r.acknowledge)
			sent++
		}
	}
}

func (r *rig) acknowledge(record *kgo.Record, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := position{record.Partition, record.Offset}
	if other, twice := r.acked[at]; err != nil || twice {
		r.t.Errorf("record %s at %v: error %v, other value %q", record.Value, at, err, other)
	}
	r.acked[at] = string(record.Value)
}

// awaitProgress waits until each partition has acknowledged records that were sent after the call.
func (r *rig) awaitProgress(also func()) {
	r.t.Helper()
	count := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.acked)
	}
	before := count()
	r.eventually("acknowledgements", func() bool { also(); return count() > before+200 }) // twice what the producer buffers
}

func TestKilledLeaderLosesAndDuplicatesNothing(t *testing.T) {
	r := startRig(t)
	stop, total := make(chan struct{}), make(chan int, 1)
	go func() { total <- r.produce(stop) }()
	consumed := make(chan kgo.Fetches, 1<<16)
	consumer := r.client(kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		topic: {0: kgo.NewOffset().At(0), 1: kgo.NewOffset().At(0), 2: kgo.NewOffset().At(0)},
	}))
	go func() {
		defer close(consumed)
		for r.ctx.Err() == nil {
			consumed <- consumer.PollFetches(r.ctx)
		}
	}()

	observer, leader := r.client(), int32(-1)
	observe := func() { leader = r.askLeader(observer) }
	r.awaitProgress(observe)
	r.checkHints(observer)
	r.eventually("a leader", func() bool { observe(); return leader >= 0 })
	victim := r.cluster.Nodes()[leader]
	victim.Kill()
	r.awaitProgress(observe)
	<-victim.Process().Done()
	must(0, victim.Relaunch(r.ctx))
	r.awaitProgress(observe)
	close(stop)
	sent := <-total

	var next [partitions]int64
	var epochs [partitions]int32
	for read := 0; read < sent; {
		fetches := <-consumed
		if err := errors.Join(r.ctx.Err(), fetches.Err()); err != nil && !kerr.IsRetriable(err) {
			t.Fatalf("after %d of %d records: %v", read, sent, err)
		}
		for _, record := range fetches.Records() {
			p := record.Partition
			want := strconv.FormatInt(next[p]*partitions+int64(p), 10)
			if acked := r.acked[position{p, record.Offset}]; string(record.Value) != want || acked != want || record.LeaderEpoch < epochs[p] {
				t.Fatalf("partition %d, offset %d, epoch %d: read %s, acknowledged %s, want %s",
					p, record.Offset, record.LeaderEpoch, record.Value, acked, want)
			}
			next[p], epochs[p], read = next[p]+1, record.LeaderEpoch, read+1
		}
	}

	iggy := must(client.New(r.cluster.Options()))
	defer iggy.Close()
	must(0, iggy.Connect(r.ctx))
	poll := client.PollRequest{Stream: "kafka", Topic: topic, Strategy: wire.FromOffset(uint64(next[0] - 1)), Count: 10}
	r.eventually("the last record, through the Iggy protocol", func() bool {
		polled, err := iggy.Poll(r.ctx, poll)
		return err == nil && polled.Count == 1
	})
}

// checkHints sends a follower a request that only the leader can serve.
func (r *rig) checkHints(observer *kgo.Client) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 9) // the last version without hints
	old := r.client(kgo.MaxVersions(versions))
	// The sequence number of this batch makes a node refuse it even if it has just become the leader.
	record := kmsg.RecordBatch{
		Length: 56, Magic: 2, NumRecords: 1, ProducerID: 1, FirstSequence: 5, Records: []byte("\x0c\x00\x00\x00\x01\x01\x00"),
	}
	record.CRC = int32(crc32.Checksum(record.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	batch := record.AppendTo(nil)
	send := func(c *kgo.Client, node int32) *kmsg.ProduceResponse {
		req := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
		}}
		return must(req.RequestWith(r.ctx, c.SeedBrokers()[node]))
	}
	r.eventually("a hint", func() bool {
		leader := r.askLeader(observer)
		follower := (leader + 1) % 3
		resp := send(observer, follower)
		if without := send(old, follower); len(without.Brokers) > 0 || without.Topics[0].Partitions[0].CurrentLeader.LeaderID != -1 {
			r.t.Errorf("version %d has hints", without.Version)
		}
		p := resp.Topics[0].Partitions[0]
		return p.ErrorCode == kerr.NotLeaderForPartition.Code && p.CurrentLeader.LeaderID == leader && len(resp.Brokers) == 1 &&
			net.JoinHostPort(resp.Brokers[0].Host, strconv.Itoa(int(resp.Brokers[0].Port))) == r.seeds[leader]
	})
}
