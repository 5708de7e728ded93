package kafka

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// kafkaGoAddress is the broker that the tests of kafka-go always dial.
const kafkaGoAddress = "127.0.0.1:9092"

// kafkaGoTests selects the tests of kafka-go's admin client and of its connection type.
const kafkaGoTests = "^(TestClient|TestConn$|TestConnCreateTopics|TestAlterUser|TestDescribeUser|TestOffsetFetchRequest|TestReadPartitions)"

// The tests that fail. docs/internals/kafka.md explains them.
const (
	failWithoutAuthorizer = "TestClientCreateACLs TestClientDeleteACLs TestClientDescribeACLs "
	failOnWhippet         = `TestAlterUserScramCredentials TestDescribeUserScramCredentials
		TestConn/test_delete_topics TestConn/test_delete_topics_with_an_invalid_topic TestConn/test_join_group_with_an_invalid_refreshTimeout
		TestConn/the_connection_advertises_the_broker_that_it_is_connected_to TestConn/test_list_brokers TestConn/test_retrieve_controller
		TestConn/find_the_group_coordinator `
	// These do not wait for what Kafka does asynchronously.
	raceOnKafka = `TestClientElectLeaders TestDescribeUserScramCredentials TestConn/test_delete_topics
		TestConn/test_delete_topics_with_an_invalid_topic TestClient TestClient/retrieve_committed_offsets_for_a_consumer_group_and_topic`
	// These assign replicas to broker 1, and a single node is broker 0.
	needBroker1 = "TestClientCreateTopics TestClientCreatePartitions"
)

// runKafkaGoTests fails unless exactly the expected tests fail. Those in either may do both.
func runKafkaGoTests(t *testing.T, pattern, expected string, either ...string) {
	t.Helper()
	out, _ := try(deadline(t), "", "env", "KAFKA_VERSION=4.4.0", "KAFKA_SKIP_NETTEST=1", // the output says which failed
		"go", "test", "-vet=off", "-count=1", "-v", "-run="+pattern, "github.com/segmentio/kafka-go")
	var failed []string
	for _, match := range regexp.MustCompile(`--- FAIL: (\S+)`).FindAllStringSubmatch(out, -1) {
		if name := match[1]; name != "TestConn" && !slices.Contains(either, name) {
			failed = append(failed, name)
		}
	}
	passed := strings.Count(out, "--- PASS")
	t.Logf("%d passed, %d failed", passed, len(failed))
	if err := sameSet(failed, strings.Fields(expected)); err != nil || passed == 0 || strings.Contains(out, "\npanic: ") {
		t.Errorf("failed: %v; %v\nall output: %s", failed, err, writeFile(t, "suite.log", out))
	}
}

func TestKafkaGoSuite(t *testing.T) {
	// The tests create and delete topics, so they must never reach a broker that this test has not started.
	for _, address := range []string{kafkaGoAddress, "[::1]:9092"} {
		if ln, err := net.Listen("tcp", address); err == nil {
			check(t, ln.Close())
		} else if strings.Contains(err.Error(), "in use") {
			t.Fatalf("kafka-go's tests need port 9092; free it, or run them in a network namespace: %v", err)
		}
	}
	executable, err := filepath.Abs(whippet)
	check(t, err)
	const settings = "kafka.anonymous_user = \"iggy\"\nkafka.scram = true\n"
	t.Run("whippet", func(t *testing.T) {
		node, err := localnode.Start(deadline(t), localnode.Config{
			Executable: executable, Dir: t.ArtifactDir(), Name: "node", Address: "127.0.0.1:0", HTTP: "127.0.0.1:0",
			Settings: settings + fmt.Sprintf("quic.enabled = false\nwebsocket.enabled = false\nkafka.address = \"127.0.0.1:0\"\n"+
				"[[kafka.listeners]]\nname = \"suite\"\naddress = %q\nadvertised = [\"localhost:9092\"]\n", kafkaGoAddress),
		})
		check(t, err)
		t.Cleanup(func() { check(t, node.Stop()) })
		runKafkaGoTests(t, kafkaGoTests, failOnWhippet+needBroker1)
	})
	t.Run("cluster", func(t *testing.T) {
		ports, release, err := localnode.KafkaPorts(0, 2)
		check(t, err)
		t.Cleanup(release)
		started, err := localnode.StartCluster(deadline(t), localnode.ClusterConfig{
			Executable: executable, Dir: t.ArtifactDir(), Nodes: 3, KafkaPorts: slices.Insert(ports, 1, 9092), Settings: settings,
		})
		check(t, err)
		t.Cleanup(func() { check(t, started.Stop()) })
		eventually(t, "a Kafka login", connect(t, kafkaGoAddress).client.Ping)
		runKafkaGoTests(t, "^("+strings.ReplaceAll(needBroker1, " ", "|")+")$", "")
	})
	t.Run("apache", func(t *testing.T) {
		startApacheKafkaOn(t, kafkaGoAddress, "advertised.listeners=PLAINTEXT://localhost:9092", "group.initial.rebalance.delay.ms=0",
			"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1")
		runKafkaGoTests(t, kafkaGoTests, failWithoutAuthorizer, strings.Fields(raceOnKafka)...)
	})
}
