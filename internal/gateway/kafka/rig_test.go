package kafka_test

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience bounds what a test waits for.
const patience = time.Minute

var be = binary.BigEndian

// node is a running server.
type node struct {
	*whippettest.Server

	t   *testing.T
	ctx context.Context
}

func start(t *testing.T, changes ...func(*server.Config)) node {
	t.Helper()
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return node{whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) {
		c.QUIC.Enabled = false
		for _, change := range changes {
			change(c)
		}
	})), t, ctx}
}

// Restart restarts the node, and waits until its partitions serve again. It accepts connections before that.
func (n node) Restart() {
	n.t.Helper()
	n.Server.Restart()
	c := n.dial()
	defer func() { _ = c.Close() }()
	c.awaitLeaders()
}

// awaitLeaders waits until the partitions of the named topics, or of all, serve requests. Until then they answer NOT_LEADER_OR_FOLLOWER,
// which real clients retry.
func (c *rawConn) awaitLeaders(names ...string) {
	c.t.Helper()
	for _, topic := range c.metadata(names...).Topics {
		req := listOffsetsRequest(*topic.Topic, -1)
		for _, p := range topic.Partitions {
			req.Topics[0].Partitions[0].Partition = p.Partition
			testwait.For(c.t, "a leader", func() bool { return call[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0].ErrorCode == 0 })
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (n node) iggy() *client.Client {
	c := must(client.Connect(n.ctx, n.ConnectionString()))
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (n node) franz(opts ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.KafkaAddr()), kgo.AllowAutoTopicCreation()}, opts...)...))
	n.t.Cleanup(c.Close)
	return c
}

// consume reads the first count records of a topic.
func (n node) consume(topic string, count int, opts ...kgo.Opt) (records []*kgo.Record) {
	n.t.Helper()
	c := n.franz(append(opts, kgo.ConsumeTopics(topic))...)
	defer c.Close()
	for len(records) < count {
		fetches := c.PollFetches(n.ctx)
		if err := fetches.Err(); err != nil {
			n.t.Fatalf("after %d records: %v", len(records), err)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

// rawConn sends requests exactly as a test builds them.
type rawConn struct {
	net.Conn

	t              testing.TB
	sent, received int32
}

func (n node) dial() *rawConn { return dial(n.t, n.KafkaAddr()) }

func dial(t testing.TB, address string) *rawConn {
	c := &rawConn{Conn: must(net.Dial("tcp", address)), t: t}
	must(0, c.SetDeadline(time.Now().Add(patience)))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func (c *rawConn) send(req kmsg.Request) {
	c.sent++
	must(c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, c.sent)))
}

func (c *rawConn) readFrame() []byte {
	var size uint32
	must(0, binary.Read(c, be, &size))
	frame := make([]byte, size)
	must(io.ReadFull(c, frame))
	return frame
}

// receive reads the next response, which must answer req.
func (c *rawConn) receive(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	frame, resp := c.readFrame(), req.ResponseKind()
	if c.received++; int32(be.Uint32(frame)) != c.received {
		c.t.Fatalf("response %d came in place of %d", be.Uint32(frame), c.received)
	}
	if frame = frame[4:]; resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		frame = frame[1:]
	}
	must(0, resp.ReadFrom(frame))
	return resp
}

func call[R kmsg.Response](c *rawConn, req kmsg.Request) R {
	c.t.Helper()
	c.send(req)
	return c.receive(req).(R)
}

func (c *rawConn) wantClosed() {
	c.t.Helper()
	if n, err := c.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("the connection is still open: %v", err)
	}
}

func wantCode(t testing.TB, what string, got int16, want error) {
	t.Helper()
	if err := kerr.ErrorForCode(got); !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

// newTopic takes configs as names and values in turn.
func newTopic(name string, partitions int32, configs ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for i := 0; i < len(configs); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: configs[i], Value: &configs[i+1]})
	}
	return t
}

func (c *rawConn) createTopics(topics ...kmsg.CreateTopicsRequestTopic) []kmsg.CreateTopicsResponseTopic {
	return call[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Version: 7, Topics: topics}).Topics
}

func (c *rawConn) mustCreate(name string, partitions int32, configs ...string) {
	c.t.Helper()
	wantCode(c.t, "create "+name, c.createTopics(newTopic(name, partitions, configs...))[0].ErrorCode, nil)
	c.awaitLeaders(name)
}

func metadataRequest(names ...string) *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{Version: 12}
	for i := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &names[i]})
	}
	return req
}

func (c *rawConn) metadata(names ...string) *kmsg.MetadataResponse {
	return call[*kmsg.MetadataResponse](c, metadataRequest(names...))
}

// batch encodes records without a producer id, after change has been applied.
func batch(change func(*kmsg.RecordBatch), values ...string) []byte {
	b := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(len(values) - 1), NumRecords: int32(len(values)), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	for i, value := range values {
		r := kmsg.Record{OffsetDelta: int32(i), Value: []byte(value)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	if change != nil {
		change(&b)
	}
	b.Length = int32(49 + len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// produceRequest sends the batches to partitions 0, 1 and so on.
func produceRequest(topic string, batches ...[]byte) *kmsg.ProduceRequest {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for i, b := range batches {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: b})
	}
	return &kmsg.ProduceRequest{Version: 12, Acks: -1, Topics: []kmsg.ProduceRequestTopic{t}}
}

func (c *rawConn) produce(topic string, b []byte) kmsg.ProduceResponseTopicPartition {
	return call[*kmsg.ProduceResponse](c, produceRequest(topic, b)).Topics[0].Partitions[0]
}

// fetchRequest reads partitions 0, 1 and so on from the offsets.
func fetchRequest(topic string, maxBytes int32, offsets ...int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.Topics = 12, maxBytes, []kmsg.FetchRequestTopic{{Topic: topic}}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, maxBytes
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

func (c *rawConn) fetch(req *kmsg.FetchRequest) []kmsg.FetchResponseTopicPartition {
	return call[*kmsg.FetchResponse](c, req).Topics[0].Partitions
}

func listOffsetsRequest(topic string, timestamp int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{Version: 6, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}},
	}}
}

func (c *rawConn) listOffset(topic string, timestamp int64) int64 {
	c.t.Helper()
	p := call[*kmsg.ListOffsetsResponse](c, listOffsetsRequest(topic, timestamp)).Topics[0].Partitions[0]
	wantCode(c.t, "ListOffsets", p.ErrorCode, nil)
	return p.Offset
}

func (n node) eventually(what string, ok func() bool) {
	n.t.Helper()
	testwait.For(n.t, what, ok)
}
