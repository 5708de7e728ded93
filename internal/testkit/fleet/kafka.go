package server

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// kafkaClient returns a franz-go client on the simulated network, with one node as its seed.
func (f *fleet) kafkaClient(seed int, opts ...kgo.Opt) *kgo.Client {
	f.t.Helper()
	c, err := kgo.NewClient(f.kafkaOptions(seed, opts...)...)
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

// kafkaOptions returns the options of a kafkaClient.
func (f *fleet) kafkaOptions(seed int, opts ...kgo.Opt) []kgo.Opt {
	f.t.Helper()
	tagged := func(s debug.BuildSetting) bool { return s.Key == "-tags" && strings.Contains(s.Value, "synctests") }
	if info, ok := debug.ReadBuildInfo(); !testrace.Enabled && (!ok || !slices.ContainsFunc(info.Settings, tagged)) {
		f.t.Skip("franz-go needs -tags synctests: otherwise it holds mutexes across requests, which stops the virtual time")
	}
	dial := f.net.Dialer("127.0.1.3")
	return append([]kgo.Opt{
		kgo.SeedBrokers(hostOf(seed) + ":9092"),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }),
	}, opts...)
}

// askForBrokers returns the number of brokers in a node's Metadata response, or -1 if it closes the connection.
func (f *fleet) askForBrokers(i int) int {
	f.t.Helper()
	nc, err := f.net.Dialer("127.0.1.3")(f.t.Context(), hostOf(i)+":9092")
	if err != nil {
		f.t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	req, resp := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()
	_, _ = nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	frame := make([]byte, 64<<10)
	n, err := nc.Read(frame) // the simulated network delivers a write whole
	if err != nil {
		return -1
	}
	if err := resp.ReadFrom(frame[8:n]); err != nil {
		f.t.Fatal(err)
	}
	return len(resp.Brokers)
}

// produceJobs sends one batch to a partition of "t". The key of each record is the first byte of its value.
func (f *fleet) produceJobs(partition int32, values ...string) {
	f.t.Helper()
	c := f.kafkaClient(1, kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	sent := kgo.AbortingFirstErrPromise(c)
	for _, v := range values {
		c.Produce(f.t.Context(), &kgo.Record{Topic: "t", Partition: partition, Key: []byte(v[:1]), Value: []byte(v)}, sent.Promise())
	}
	if err := cmp.Or(c.Flush(f.t.Context()), sent.Err()); err != nil {
		f.t.Fatal(err)
	}
}

// foundWithKafka starts three founders with a topic, all of whose partitions n1 leads.
func (f *fleet) foundWithKafka() {
	for i := 1; i <= 3; i++ {
		f.start(i, founder(i, 3), withKafka)
	}
	f.settle()
	f.createTopic(1)
	f.send(1, "a")
	for p := range joinPartitions {
		f.await("a transfer", func() bool { return f.running[1].Lead(f.t.Context(), "s.t", p) == nil })
	}
}

// tableRecord returns the nth update of the table, which does not compress.
func tableRecord(n, partitions int) *kgo.Record {
	value := make([]byte, tableDisk/3/tableKeys)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(value)
	return &kgo.Record{Topic: "s.t", Partition: int32(n % partitions), Key: fmt.Append(nil, n%tableKeys), Value: value}
}

func topicCreation(version int16, partitions int32, names ...string) *kmsg.CreateTopicsRequest {
	req := &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 30_000}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1})
	}
	return req
}
