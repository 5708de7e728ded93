package kafka

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testport"
)

const apacheClusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// apacheBroker is a broker of Apache Kafka. Broker 1 is also the only controller.
type apacheBroker struct {
	id                  int
	address, controller string
	data, config        string // a directory and a file, both set by format
	process             *localnode.Process
}

// startApacheKafka starts one broker that is its own controller.
func startApacheKafka(t *testing.T) *cluster { return startApacheKafkaOn(t, testport.Reserve(t)) }

func startApacheKafkaOn(t *testing.T, address string, settings ...string) *cluster {
	b := &apacheBroker{id: 1, address: address, controller: testport.Reserve(t)}
	b.format(t, apacheClusterID, settings...)
	return b.start(t)
}

// format gives the broker a configuration and an empty data directory.
func (b *apacheBroker) format(t *testing.T, clusterID string, settings ...string) {
	roles, listeners := "broker", "PLAINTEXT://"+b.address
	if b.id == 1 {
		roles, listeners = "broker,controller", listeners+",CONTROLLER://"+b.controller
	}
	b.data = t.TempDir()
	b.config = writeFile(t, fmt.Sprintf("kafka-%d.properties", b.id), "process.roles="+roles, fmt.Sprint("node.id=", b.id),
		"log.dirs="+b.data, "listeners="+listeners, "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@"+b.controller, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"share.coordinator.state.topic.num.partitions=1",
		"initial.broker.registration.timeout.ms=300000", "broker.session.timeout.ms=300000",
		"log.segment.bytes=1073741824", "log.retention.hours=168", // as in the server.properties that Kafka ships
		strings.Join(settings, "\n"))
	run(t, "", java(t, "kafka", "kafka.tools.StorageTool", "format", "-t", clusterID, "-c", b.config)...)
}

func (b *apacheBroker) start(t *testing.T) *cluster {
	b.process = launch(t, fmt.Sprint("kafka-", b.id), java(t, "kafka", "kafka.Kafka", b.config)...)
	c := connect(t, b.address)
	eventually(t, "Apache Kafka", func(ctx context.Context) error {
		failIfEnded(t, b.process)
		return c.client.Ping(ctx)
	})
	return c
}

// stop shuts the broker down gracefully, so that its partitions get new leaders at once.
func (b *apacheBroker) stop(t *testing.T) {
	t.Helper()
	check(t, b.process.Stop(t.Context(), waitLimit(t)))
}

// firstSegment returns the file with the first records of partition 0.
func (b *apacheBroker) firstSegment(topic string) string {
	return filepath.Join(b.data, topic+"-0", "00000000000000000000.log")
}
