package server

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

// rawKafka sends requests exactly as a test builds them, to the node that has to serve them. It uses nothing but Kafka's protocol.
type rawKafka struct {
	t     *testing.T
	dial  func(ctx context.Context, address string) (net.Conn, error)
	seed  string
	login string  // for SASL/PLAIN; empty = none
	retry []int16 // the codes after which a request is routed and sent again
	conns map[string]*kafkaConn
}

// startRawKafka starts three nodes with the topic "t", whose three partitions have different leaders.
func startRawKafka(f *fleet) (*nodes, *rawKafka) {
	n := startNodes(f, withKafka)
	return n, newRawKafka(f, 0)
}

// newRawKafka returns a client of the root user, and creates the topic "t".
func newRawKafka(f *fleet, seed int) *rawKafka {
	k := &rawKafka{t: f.t, dial: f.dialer(), seed: kafkaAddressOf(seed), conns: map[string]*kafkaConn{}, retry: []int16{
		kerr.NotLeaderForPartition.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code,
	}}
	k.createTopic("t")
	return k
}

// another returns a client with its own connections.
func (k *rawKafka) another() *rawKafka {
	other := *k
	other.conns = map[string]*kafkaConn{}
	return &other
}

type kafkaConn struct {
	net.Conn

	t *testing.T
}

func (k *rawKafka) connect(address string) *kafkaConn {
	k.t.Helper()
	nc, err := k.dial(k.t.Context(), address)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { _ = nc.Close() })
	c := &kafkaConn{nc, k.t}
	if k.login != "" {
		c.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		resp := c.call(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(k.login)})
		k.want("login", resp.(*kmsg.SASLAuthenticateResponse).ErrorCode, nil)
	}
	return c
}

// at returns the client's connection to a node.
func (k *rawKafka) at(address string) *kafkaConn {
	if k.conns[address] == nil {
		k.conns[address] = k.connect(address)
	}
	return k.conns[address]
}

func (c *kafkaConn) send(req kmsg.Request) {
	c.t.Helper()
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("raw")).AppendRequest(nil, req, 1)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *kafkaConn) receive(req kmsg.Request) (kmsg.Response, error) {
	var size uint32
	_ = c.SetReadDeadline(time.Now().Add(time.Minute)) // the read reports a closed connection
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame, resp := make([]byte, size), req.ResponseKind()
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	if frame = frame[4:]; resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		frame = frame[1:]
	}
	return resp, resp.ReadFrom(frame)
}

func (c *kafkaConn) call(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	c.send(req)
	resp, err := c.receive(req)
	if err != nil {
		c.t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp
}

// want compares an error code with a value of package kerr, or nil.
func (k *rawKafka) want(what string, got int16, want *kerr.Error) {
	k.t.Helper()
	if want == nil && got != 0 || want != nil && got != want.Code {
		k.t.Errorf("%s: got %v, want %v", what, kerr.TypedErrorForCode(got), want)
	}
}

func (k *rawKafka) eventually(what string, done func() bool) {
	k.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			k.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// routed sends a request to the node that locate names, until its error is not among k.retry.
func routed[R kmsg.Response](k *rawKafka, locate func() string, req kmsg.Request, code func(R) int16) (resp R) {
	k.t.Helper()
	k.eventually(kmsg.NameForKey(req.Key()), func() bool {
		resp = k.at(locate()).call(req).(R)
		return !slices.Contains(k.retry, code(resp))
	})
	return resp
}

const groupKey, transactionKey = 0, 1

// coordinator returns a function that locates the coordinator of a key.
func (k *rawKafka) coordinator(kind int8, key string) func() string {
	return func() string {
		req := &kmsg.FindCoordinatorRequest{Version: 5, CoordinatorType: kind, CoordinatorKeys: []string{key}}
		found := routed(k, func() string { return k.seed }, req, func(r *kmsg.FindCoordinatorResponse) int16 {
			return r.Coordinators[0].ErrorCode
		}).Coordinators[0]
		k.want("FindCoordinator", found.ErrorCode, nil)
		return fmt.Sprint(found.Host, ":", found.Port)
	}
}

func (k *rawKafka) metadata(topic string) *kmsg.MetadataResponse {
	return k.at(k.seed).call(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).(*kmsg.MetadataResponse)
}

// leader returns a function that locates the leader of a partition.
func (k *rawKafka) leader(topic string, partition int32) func() string {
	return func() (address string) {
		k.eventually("a leader", func() bool {
			resp := k.metadata(topic)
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

func (k *rawKafka) createTopic(name string) {
	k.t.Helper()
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: 3, ReplicationFactor: -1},
	}}
	k.want("CreateTopics", k.at(k.seed).call(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
	for partition := range int32(3) {
		k.fetch(name, partition)
	}
}

// fetch reads a partition from its start with read_committed.
func (k *rawKafka) fetch(topic string, partition int32) kmsg.FetchResponseTopicPartition {
	k.t.Helper()
	return k.fetchFrom(topic, partition, 0)
}

func (k *rawKafka) fetchFrom(topic string, partition int32, offset int64) kmsg.FetchResponseTopicPartition {
	k.t.Helper()
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req.Version, req.IsolationLevel = 12, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	fetched := routed(k, k.leader(topic, partition), req, func(r *kmsg.FetchResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	}).Topics[0].Partitions[0]
	k.want("Fetch", fetched.ErrorCode, nil)
	return fetched
}

const transactionalBatch, controlBatch = 0x10, 0x20

// wantCommitted waits until a partition has no open transaction, and compares what a read_committed consumer gets.
func (k *rawKafka) wantCommitted(topic string, partition int32, want ...string) {
	k.t.Helper()
	var fetched kmsg.FetchResponseTopicPartition
	k.eventually("the markers", func() bool {
		fetched = k.fetch(topic, partition)
		return fetched.LastStableOffset == fetched.HighWatermark
	})
	got, next := k.committedValues(fetched)
	for end := fetched.HighWatermark; len(fetched.RecordBatches) > 0 && next < end; {
		var more []string
		fetched = k.fetchFrom(topic, partition, next)
		more, next = k.committedValues(fetched)
		got = append(got, more...)
	}
	if !slices.Equal(got, want) {
		k.t.Errorf("partition %d of %s has %q, want %q", partition, topic, got, want)
	}
}

// committedValues filters a response as a consumer does, and returns the offset after it.
func (k *rawKafka) committedValues(fetched kmsg.FetchResponseTopicPartition) (values []string, next int64) {
	k.t.Helper()
	aborts, aborting := fetched.AbortedTransactions, map[int64]bool{}
	for data := fetched.RecordBatches; len(data) > 0; {
		var b kmsg.RecordBatch
		if err := b.ReadFrom(data); err != nil {
			k.t.Fatal(err)
		}
		data, next = data[12+b.Length:], b.FirstOffset+int64(b.LastOffsetDelta)+1
		for ; len(aborts) > 0 && aborts[0].FirstOffset < next; aborts = aborts[1:] {
			aborting[aborts[0].ProducerID] = true
		}
		var r kmsg.Record
		if b.Attributes&controlBatch != 0 {
			delete(aborting, b.ProducerID)
		} else if r.ReadFrom(b.Records) == nil && !aborting[b.ProducerID] {
			values = append(values, string(r.Value))
		}
	}
	return values, next
}

// oneRecordBatch encodes a batch of a producer.
func oneRecordBatch(attributes int16, id int64, epoch int16, sequence int32, value string) []byte {
	return batchOfRecord(attributes, id, epoch, sequence, kmsg.Record{Value: []byte(value)})
}

func batchOfRecord(attributes int16, id int64, epoch int16, sequence int32, r kmsg.Record) []byte {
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

// wantClosedBy expects a request to close its connection without a response.
func (c *kafkaConn) wantClosedBy(req kmsg.Request) {
	c.t.Helper()
	c.send(req)
	if resp, err := c.receive(req); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("%s on an old connection: got %+v and %v, want a closed connection", kmsg.NameForKey(req.Key()), resp, err)
	}
}
