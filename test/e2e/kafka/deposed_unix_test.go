//go:build unix

package kafka

import (
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestDeposedLeader runs its steps on one cluster, since starting one takes longer than they do.
func TestDeposedLeader(t *testing.T) {
	r := startRig(t)
	must(r.producer().ProduceSync(r.ctx, &kgo.Record{Value: []byte("0")}).First())
	r.isolatedLeaderReportsNoEnd()
	r.killAtFirstBatch(2)
}

// producer is idempotent, and writes to partition 0.
func (r *rig) producer(opts ...kgo.Opt) *kgo.Client {
	return r.client(append(opts, kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.StopProducerOnDataLossDetected())...)
}

// signal sends a signal to the nodes for which which is true.
func (r *rig) signal(s syscall.Signal, which func(node int32) bool) {
	for i, n := range r.cluster.Nodes() {
		if which(int32(i)) {
			must(0, n.Process().Signal(s))
		}
	}
}

// isolatedLeaderReportsNoEnd pauses the leader until its successor has appended a record, and resumes it with the others paused.
func (r *rig) isolatedLeaderReportsNoEnd() {
	observer, old := r.client(), int32(-1)
	r.eventually("a leader", func() bool { old = r.askLeader(observer); return old >= 0 })
	isOld, others := func(node int32) bool { return node == old }, func(node int32) bool { return node != old }
	conn := must(net.Dial("tcp", r.seeds[old]))
	defer conn.Close()
	must(0, conn.SetDeadline(time.Now().Add(time.Minute)))
	send(conn, &kmsg.MetadataRequest{Version: 1})
	receive(conn, &kmsg.MetadataResponse{Version: 1})

	r.signal(syscall.SIGSTOP, isOld)
	defer r.signal(syscall.SIGCONT, func(int32) bool { return true })
	survivor := observer.SeedBrokers()[(old+1)%3]
	r.eventually("a new leader", func() bool {
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}).RequestWith(r.ctx, survivor)
		return err == nil && len(resp.Brokers) == 2 && resp.Topics[0].Partitions[0].Leader >= 0
	})
	producer := must(kgo.NewClient(kgo.SeedBrokers(r.seeds[(old+1)%3]), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer producer.Close()
	must(producer.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Value: []byte("1")}).First())
	r.signal(syscall.SIGSTOP, others)

	send(conn, &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1000, Topics: []kmsg.FetchRequestTopic{
		{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 2, PartitionMaxBytes: 1000}}},
	}})
	send(conn, &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}},
	}})
	r.signal(syscall.SIGCONT, isOld)
	notLeader := kerr.NotLeaderForPartition.Code
	if p := receive(conn, &kmsg.FetchResponse{Version: 4}).Topics[0].Partitions[0]; p.ErrorCode != notLeader || p.HighWatermark != -1 {
		r.t.Errorf("Fetch from the isolated leader: %+v", p)
	}
	if p := receive(conn, &kmsg.ListOffsetsResponse{Version: 1}).Topics[0].Partitions[0]; p.ErrorCode != notLeader || p.Offset != -1 {
		r.t.Errorf("ListOffsets from the isolated leader: %+v", p)
	}
}

func send(conn net.Conn, req kmsg.Request) {
	must(conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)))
}

// receive reads a response of a version that is not flexible.
func receive[R kmsg.Response](conn net.Conn, resp R) R {
	var size uint32
	must(0, binary.Read(conn, binary.BigEndian, &size))
	frame := make([]byte, size)
	must(io.ReadFull(conn, frame))
	must(0, resp.ReadFrom(frame[4:]))
	return resp
}

// afterProduce is a hook that is told the node to which a Produce request was written.
type afterProduce func(node int32)

func (f afterProduce) OnBrokerWrite(meta kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		f(meta.NodeID)
	}
}

// killAtFirstBatch kills the node that a new producer has just sent its first batch to. The partition ends at the offset end.
func (r *rig) killAtFirstBatch(end int64) {
	var once sync.Once
	producer := r.producer(kgo.ProducerBatchMaxBytes(512), kgo.WithHooks(afterProduce(func(node int32) {
		once.Do(r.cluster.Nodes()[node].Kill)
	})))
	var records []*kgo.Record
	for i := range 6 {
		records = append(records, &kgo.Record{Key: make([]byte, 300), Value: []byte(strconv.Itoa(i))}) // one per batch
	}
	must(0, producer.ProduceSync(r.ctx, records...).FirstErr())
	for i, record := range records {
		if record.Offset != end+int64(i) {
			r.t.Errorf("record %d has offset %d, want %d", i, record.Offset, end+int64(i))
		}
	}
}
