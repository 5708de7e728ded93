package server

import (
	"context"
	"net"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// withKafka enables the Kafka listener. It must follow founder, whose roster it completes.
func withKafka(c *Config) {
	c.Kafka.Enabled, c.Kafka.AnonymousUser, c.Kafka.DefaultPartitions = true, "iggy", 3
	for i := range c.Cluster.Nodes {
		c.Cluster.Nodes[i].Ports.Kafka = 9092
	}
}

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
	if info, ok := debug.ReadBuildInfo(); !raceEnabled && (!ok || !slices.ContainsFunc(info.Settings, tagged)) {
		f.t.Skip("franz-go needs -tags synctests: otherwise it holds mutexes across requests, which stops the virtual time")
	}
	dial := f.net.Dialer("127.0.1.3")
	return append([]kgo.Opt{
		kgo.SeedBrokers(hostOf(seed) + ":9092"),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }),
	}, opts...)
}
