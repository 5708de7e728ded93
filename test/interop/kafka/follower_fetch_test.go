package kafka

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// startInZones starts three nodes, of which broker i has the zone "zi".
func startInZones(t *testing.T) *cluster {
	executable, err := filepath.Abs(whippet)
	check(t, err)
	ports, release, err := localnode.KafkaPorts(0, 3)
	check(t, err)
	t.Cleanup(release)
	started, err := localnode.StartCluster(deadline(t), localnode.ClusterConfig{
		Executable: executable, Dir: t.ArtifactDir(), Nodes: 3, KafkaPorts: ports,
		Settings: "kafka.anonymous_user = \"iggy\"\nkafka.follower_fetch = true\nhttp.metrics.token = \"token\"\n",
		Flags:    func(node int) []string { return []string{"--zone", fmt.Sprint("z", node)} },
	})
	check(t, err)
	t.Cleanup(func() { check(t, started.Stop()) })
	return connect(t, fmt.Sprint("127.0.0.1:", ports[0]), started.Nodes()...)
}

// rackBytes returns what the nodes have sent to consumers in the "same" or an "other" zone.
func (c *cluster) rackBytes(t *testing.T, zone string) (sum float64) {
	t.Helper()
	for _, node := range c.nodes {
		req, err := http.NewRequestWithContext(deadline(t), http.MethodGet, "http://"+node.Addresses().HTTP+"/metrics", nil)
		check(t, err)
		req.Header.Set("Authorization", "Bearer token")
		resp, err := http.DefaultClient.Do(req)
		check(t, err)
		body, err := io.ReadAll(resp.Body)
		check(t, err)
		check(t, resp.Body.Close())
		match := regexp.MustCompile(`whippet_kafka_rack_fetch_bytes_total\{zone="` + zone + `"\} (\S+)`).FindSubmatch(body)
		if match == nil {
			t.Fatalf("the metric is missing: %s", tail(string(body)))
		}
		n, err := strconv.ParseFloat(string(match[1]), 64)
		check(t, err)
		sum += n
	}
	return sum
}

// TestFollowerFetch has each client read a partition from the zone of a follower.
func TestFollowerFetch(t *testing.T) {
	const topic, count = "zones", 100
	c := startInZones(t)
	c.createTopic(t, topic, 1)
	want := numbered("%d", 0, count)
	c.client = c.open(t, kgo.ProducerBatchCompression(kgo.NoCompression())) // KafkaJS lacks snappy
	c.produce(t, topic, want...)
	eventually(t, "all replicas in sync", func(ctx context.Context) error {
		p, err := c.firstPartition(ctx, topic)
		if err == nil && len(p.ISR) < 3 {
			err = fmt.Errorf("in sync: %v", p.ISR)
		}
		return err
	})
	rack := fmt.Sprint("z", (c.leader(t, topic)+1)%3)

	franzGo := func(options ...kgo.Opt) func(*testing.T) []string {
		return func(t *testing.T) (got []string) {
			consumer := c.open(t, append(options, kgo.ConsumeTopics(topic), kgo.Rack(rack))...)
			for ctx := deadline(t); len(got) < count; {
				fetches := consumer.PollFetches(ctx)
				check(t, fetches.Err())
				got = append(got, values(fetches.Records())...)
			}
			return got
		}
	}
	inPython := func(library string) func(*testing.T) []string {
		return func(t *testing.T) []string {
			return strings.Fields(run(t, "", append(python("rack_consumer.py")(t), library, c.brokers, topic, rack, fmt.Sprint(count))...))
		}
	}
	current := kgo.SoftwareNameAndVersion("kgo", "v1.22.4") // a test binary does not know the versions of its modules
	for _, client := range []struct {
		name, zone string
		read       func(*testing.T) []string
	}{
		{"Java", "same", func(t *testing.T) []string {
			return strings.Fields(run(t, "", java(t, "kafka", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", c.brokers,
				"--topic", topic, "--from-beginning", "--max-messages", fmt.Sprint(count), "--command-property", "client.rack="+rack)...))
		}},
		{"librdkafka", "same", inPython("librdkafka")},
		{"kafka-python", "other", inPython("kafka-python")},
		{"aiokafka", "same", inPython("aiokafka")},
		{"KafkaJS", "other", func(t *testing.T) []string {
			return strings.Fields(run(t, "", append(nodeJS("rack_consumer.cjs")(t), c.brokers, topic, rack, fmt.Sprint(count))...))
		}},
		{"sarama", "same", func(t *testing.T) []string { return readWithSarama(t, c.brokers, topic, rack, count) }},
		{"franz-go", "same", franzGo(current)},
		{"franz-go without sessions", "same", franzGo(current, kgo.DisableFetchSessions())},
		{"franz-go that reports 1.22.3", "other", franzGo(kgo.SoftwareNameAndVersion("kgo", "v1.22.3"))},
	} {
		t.Run(client.name, func(t *testing.T) {
			before := map[string]float64{"same": c.rackBytes(t, "same"), "other": c.rackBytes(t, "other")}
			if got := client.read(t); !slices.Equal(got, want) {
				t.Errorf("got %v", got)
			}
			for zone, bytes := range before {
				if read := c.rackBytes(t, zone) - bytes; (read > 0) != (zone == client.zone) {
					t.Errorf("%v bytes from the %s zone", read, zone)
				}
			}
		})
	}
}

func readWithSarama(t *testing.T, brokers, topic, rack string, count int) (got []string) {
	config := saramaConfig()
	config.RackID = rack
	consumer, err := sarama.NewConsumer(strings.Split(brokers, ","), config)
	check(t, err)
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	check(t, err)
	defer partition.Close()
	for ctx := deadline(t); len(got) < count; {
		select {
		case m := <-partition.Messages():
			got = append(got, string(m.Value))
		case <-ctx.Done():
			t.Fatalf("got %d records", len(got))
		}
	}
	return got
}
