package fleet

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

// KafkaClient returns a franz-go client on the simulated network, with one node as its seed.
func (f *Fleet) KafkaClient(seed int, opts ...kgo.Opt) *kgo.Client {
	f.T.Helper()
	c, err := kgo.NewClient(f.KafkaOptions(seed, opts...)...)
	if err != nil {
		f.T.Fatal(err)
	}
	return c
}

// KafkaOptions returns the options of a KafkaClient.
func (f *Fleet) KafkaOptions(seed int, opts ...kgo.Opt) []kgo.Opt {
	f.T.Helper()
	tagged := func(s debug.BuildSetting) bool { return s.Key == "-tags" && strings.Contains(s.Value, "synctests") }
	if info, ok := debug.ReadBuildInfo(); !testrace.Enabled && (!ok || !slices.ContainsFunc(info.Settings, tagged)) {
		f.T.Skip("franz-go needs -tags synctests: otherwise it holds mutexes across requests, which stops the virtual time")
	}
	dial := f.Net.Dialer("127.0.1.3")
	return append([]kgo.Opt{
		kgo.SeedBrokers(HostOf(seed) + ":9092"),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }),
	}, opts...)
}

// AskForBrokers returns the number of brokers in a node's Metadata response, or -1 if it closes the connection.
func (f *Fleet) AskForBrokers(i int) int {
	f.T.Helper()
	nc, err := f.Net.Dialer("127.0.1.3")(f.T.Context(), HostOf(i)+":9092")
	if err != nil {
		f.T.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	req := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{}} // a request for topics would wait for their elections
	resp := &kmsg.MetadataResponse{Version: req.Version}
	_, _ = nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	frame := make([]byte, 64<<10)
	n, err := nc.Read(frame) // the simulated network delivers a write whole
	if err != nil {
		return -1
	}
	if err := resp.ReadFrom(frame[8:n]); err != nil {
		f.T.Fatal(err)
	}
	return len(resp.Brokers)
}

// ProduceJobs sends one batch to a partition of "t". The key of each record is the first byte of its value.
func (f *Fleet) ProduceJobs(partition int32, values ...string) {
	f.T.Helper()
	c := f.KafkaClient(1, kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	sent := kgo.AbortingFirstErrPromise(c)
	for _, v := range values {
		c.Produce(f.T.Context(), &kgo.Record{Topic: "t", Partition: partition, Key: []byte(v[:1]), Value: []byte(v)}, sent.Promise())
	}
	if err := cmp.Or(c.Flush(f.T.Context()), sent.Err()); err != nil {
		f.T.Fatal(err)
	}
}

// FoundWithKafka starts three founders with a topic, all of whose partitions n1 leads.
func (f *Fleet) FoundWithKafka() {
	for i := 1; i <= 3; i++ {
		f.Start(i, Founder(i, 3), WithKafka)
	}
	f.Settle()
	f.CreateTopic(1)
	f.Send(1, "a")
	for p := range JoinPartitions {
		f.Await("a transfer", func() bool { return f.Running[1].Lead(f.T.Context(), "s.t", p) == nil })
	}
}

// TableRecord returns the nth update of the table, which does not compress.
func TableRecord(n, partitions int) *kgo.Record {
	value := make([]byte, TableDisk/3/TableKeys)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(value)
	return &kgo.Record{Topic: "s.t", Partition: int32(n % partitions), Key: fmt.Append(nil, n%TableKeys), Value: value}
}

func TopicCreation(version int16, partitions int32, names ...string) *kmsg.CreateTopicsRequest {
	req := &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 30_000}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1})
	}
	return req
}
