package fleet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RawKafka sends requests exactly as a test builds them, to the node that has to serve them. It uses nothing but Kafka's protocol.
type RawKafka struct {
	T     *testing.T
	Dial  func(ctx context.Context, address string) (net.Conn, error)
	Seed  string
	Login string  // for SASL/PLAIN; empty = none
	Retry []int16 // the codes after which a request is routed and sent again
	Conns map[string]*KafkaConn
}

// StartRawKafka starts three nodes with the topic "t", whose three partitions have different leaders.
func StartRawKafka(f *Fleet) (*Nodes, *RawKafka) {
	n := StartNodes(f, WithKafka)
	return n, NewRawKafka(f, 0)
}

// NewRawKafka returns a client of the root user, and creates the topic "t".
func NewRawKafka(f *Fleet, seed int) *RawKafka {
	k := &RawKafka{T: f.T, Dial: f.Dialer(), Seed: KafkaAddressOf(seed), Conns: map[string]*KafkaConn{}, Retry: []int16{
		kerr.NotLeaderForPartition.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code,
	}}
	k.CreateTopic("t")
	return k
}

// Another returns a client with its own connections.
func (k *RawKafka) Another() *RawKafka {
	other := *k
	other.Conns = map[string]*KafkaConn{}
	return &other
}

type KafkaConn struct {
	net.Conn

	T *testing.T
}

func (k *RawKafka) Connect(address string) *KafkaConn {
	k.T.Helper()
	nc, err := k.Dial(k.T.Context(), address)
	if err != nil {
		k.T.Fatal(err)
	}
	k.T.Cleanup(func() { _ = nc.Close() })
	c := &KafkaConn{nc, k.T}
	if k.Login != "" {
		c.Call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		resp := c.Call(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(k.Login)})
		k.Want("login", resp.(*kmsg.SASLAuthenticateResponse).ErrorCode, nil)
	}
	return c
}

// At returns the client's connection to a node.
func (k *RawKafka) At(address string) *KafkaConn {
	if k.Conns[address] == nil {
		k.Conns[address] = k.Connect(address)
	}
	return k.Conns[address]
}

func (c *KafkaConn) Send(req kmsg.Request) {
	c.T.Helper()
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("raw")).AppendRequest(nil, req, 1)); err != nil {
		c.T.Fatal(err)
	}
}

func (c *KafkaConn) Receive(req kmsg.Request) (kmsg.Response, error) {
	var size uint32
	_ = c.SetReadDeadline(time.Now().Add(time.Minute)) // the read reports a closed connection
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame, resp := make([]byte, size), req.ResponseKind()
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	frame = frame[4:]
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		frame = frame[1:]
	}
	return resp, resp.ReadFrom(frame)
}

func (c *KafkaConn) Call(req kmsg.Request) kmsg.Response {
	c.T.Helper()
	c.Send(req)
	resp, err := c.Receive(req)
	if err != nil {
		c.T.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp
}

// Want compares an error code with a value of package kerr, or nil.
func (k *RawKafka) Want(what string, got int16, want *kerr.Error) {
	k.T.Helper()
	if want == nil && got != 0 || want != nil && got != want.Code {
		k.T.Errorf("%s: got %v, want %v", what, kerr.TypedErrorForCode(got), want)
	}
}

func (k *RawKafka) Eventually(what string, done func() bool) {
	k.T.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			k.T.Fatalf("timed out waiting for %s", what)
		}
	}
}

// Routed sends a request to the node that locate names, until its error is not among k.retry.
func Routed[R kmsg.Response](k *RawKafka, locate func() string, req kmsg.Request, code func(R) int16) (resp R) {
	k.T.Helper()
	k.Eventually(kmsg.NameForKey(req.Key()), func() bool {
		resp = k.At(locate()).Call(req).(R)
		return !slices.Contains(k.Retry, code(resp))
	})
	return resp
}

const GroupKey, TransactionKey = 0, 1

// Coordinator returns a function that locates the coordinator of a key.
func (k *RawKafka) Coordinator(kind int8, key string) func() string {
	return func() string {
		req := &kmsg.FindCoordinatorRequest{Version: 5, CoordinatorType: kind, CoordinatorKeys: []string{key}}
		found := Routed(k, func() string { return k.Seed }, req, func(r *kmsg.FindCoordinatorResponse) int16 {
			return r.Coordinators[0].ErrorCode
		}).Coordinators[0]
		k.Want("FindCoordinator", found.ErrorCode, nil)
		return fmt.Sprint(found.Host, ":", found.Port)
	}
}

func (k *RawKafka) Metadata(topic string) *kmsg.MetadataResponse {
	return k.At(k.Seed).Call(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).(*kmsg.MetadataResponse)
}

// Leader returns a function that locates the leader of a partition.
func (k *RawKafka) Leader(topic string, partition int32) func() string {
	return func() (address string) {
		k.Eventually("a leader", func() bool {
			resp := k.Metadata(topic)
			for _, p := range resp.Topics[0].Partitions {
				for _, b := range resp.Brokers {
					if p.Partition == partition && b.NodeID == p.Leader {
						address = fmt.Sprint(b.Host, ":", b.Port)
					}
				}
			}
			return address != ""
		})
		return address
	}
}

func (k *RawKafka) CreateTopic(name string) {
	k.T.Helper()
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: 3, ReplicationFactor: -1},
	}}
	k.Want("CreateTopics", k.At(k.Seed).Call(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
	for partition := range int32(3) {
		k.Fetch(name, partition)
	}
}

// Fetch reads a partition from its start with read_committed.
func (k *RawKafka) Fetch(topic string, partition int32) kmsg.FetchResponseTopicPartition {
	k.T.Helper()
	return k.FetchFrom(topic, partition, 0)
}

// FetchFrom reads committed records from an offset on, without waiting.
func (k *RawKafka) FetchFrom(topic string, partition int32, offset int64) kmsg.FetchResponseTopicPartition {
	k.T.Helper()
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req.Version, req.IsolationLevel = 12, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	fetched := Routed(k, k.Leader(topic, partition), req, func(r *kmsg.FetchResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	}).Topics[0].Partitions[0]
	k.Want("Fetch", fetched.ErrorCode, nil)
	return fetched
}

const TransactionalBatch, ControlBatch = 0x10, 0x20

// WantCommitted waits until a partition has no open transaction, and compares what a read_committed consumer gets.
func (k *RawKafka) WantCommitted(topic string, partition int32, want ...string) {
	k.T.Helper()
	var fetched kmsg.FetchResponseTopicPartition
	k.Eventually("the markers", func() bool {
		fetched = k.Fetch(topic, partition)
		return fetched.LastStableOffset == fetched.HighWatermark
	})
	got, next := k.CommittedValues(fetched)
	for end := fetched.HighWatermark; len(fetched.RecordBatches) > 0 && next < end; {
		var more []string
		fetched = k.FetchFrom(topic, partition, next)
		more, next = k.CommittedValues(fetched)
		got = append(got, more...)
	}
	if !slices.Equal(got, want) {
		k.T.Errorf("partition %d of %s has %q, want %q", partition, topic, got, want)
	}
}

// CommittedValues filters a response as a consumer does, and returns the offset after it.
func (k *RawKafka) CommittedValues(fetched kmsg.FetchResponseTopicPartition) (values []string, next int64) {
	k.T.Helper()
	aborts, aborting := fetched.AbortedTransactions, map[int64]bool{}
	for data := fetched.RecordBatches; len(data) > 0; {
		var b kmsg.RecordBatch
		if err := b.ReadFrom(data); err != nil {
			k.T.Fatal(err)
		}
		data, next = data[12+b.Length:], b.FirstOffset+int64(b.LastOffsetDelta)+1
		for ; len(aborts) > 0 && aborts[0].FirstOffset < next; aborts = aborts[1:] {
			aborting[aborts[0].ProducerID] = true
		}
		var r kmsg.Record
		if b.Attributes&ControlBatch != 0 {
			delete(aborting, b.ProducerID)
		} else if r.ReadFrom(b.Records) == nil && !aborting[b.ProducerID] {
			values = append(values, string(r.Value))
		}
	}
	return values, next
}

// OneRecordBatch encodes a batch of a producer.
func OneRecordBatch(attributes int16, id int64, epoch int16, sequence int32, value string) []byte {
	return BatchOfRecord(attributes, id, epoch, sequence, kmsg.Record{Value: []byte(value)})
}

func BatchOfRecord(attributes int16, id int64, epoch int16, sequence int32, r kmsg.Record) []byte {
	now := time.Now().UnixMilli()
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	b := kmsg.RecordBatch{
		Magic: 2, Attributes: attributes, FirstTimestamp: now, MaxTimestamp: now, ProducerID: id, ProducerEpoch: epoch, FirstSequence: sequence,
		NumRecords: 1, Records: r.AppendTo(nil),
	}
	b.Length = int32(49 + len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// WantClosedBy expects a request to close its connection without a response.
func (c *KafkaConn) WantClosedBy(req kmsg.Request) {
	c.T.Helper()
	c.Send(req)
	if resp, err := c.Receive(req); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.T.Errorf("%s on an old connection: got %+v and %v, want a closed connection", kmsg.NameForKey(req.Key()), resp, err)
	}
}
