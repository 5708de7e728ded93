package kafka

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franzTests are the tests of franz-go that use the broker in KGO_SEEDS, except those of share groups, TestTxnEtl (below), and
// TestConsumeRegex and Test848RegexBrokerResolves, which need the topic __consumer_offsets.
const franzTests = `TestUnknownGroupOffsetFetchPinned TestPing TestIssue1034 TestIssue325 TestConsumeTopicRetrieval
	TestConsumeTopicRetrieval_Many TestIssue337 TestDirectPartitionPurge TestIssue434
	TestAddRemovePartitions TestPauseIssue489 TestPauseIssueOct2023 TestIssue523 TestIssue648 TestIssue810 TestIssue865
	TestIssueFetchLargerThanBrokerMaxReadBytes TestPooling TestGroupSimple TestHookPollStart TestConsumeMaxDecompressBatchBytes TestGroupETL
	TestClient_Produce TestIssue769 TestIssueProduceBrokerTooOldFailsRecords TestIssueProduceSyncManualPartitionNegativeDoesNotPanic
	TestIssue831 TestClient_ProduceLargeMessages`

// franzSuite returns the command line that runs tests of franz-go against the cluster.
func (c *cluster) franzSuite(t *testing.T, names ...string) []string {
	suite := filepath.Join(t.TempDir(), "kgo.test")
	run(t, "", "go", "test", "-vet=off", "-c", "-o", suite, "github.com/twmb/franz-go/pkg/kgo")
	return c.franzCommand(suite, 1000, names...)
}

func (c *cluster) franzCommand(suite string, records int, names ...string) []string {
	return []string{
		"env", "KGO_SEEDS=" + c.brokers, fmt.Sprint("KGO_TEST_RF=", len(c.nodes)), fmt.Sprint("KGO_TEST_RECORDS=", records),
		"KGO_TEST_MAX_TOPIC_PARTS=3", "KGO_LOG_LEVEL=none",
		suite, "-test.v", "-test.parallel=3", "-test.run=^(" + strings.Join(names, "|") + ")$",
	}
}

func TestFranzGoSuite(t *testing.T) {
	names := strings.Fields(franzTests)
	out, err := try(deadline(t), "", startWhippet(t, 1).franzSuite(t, names...)...)
	if err != nil {
		t.Fatalf("%v\nall output: %s", err, writeFile(t, "suite.log", out))
	}
	passed, skipped := strings.Count(out, "\n--- PASS"), regexp.MustCompile(`\n--- SKIP: \w+`).FindAllString(out, -1)
	t.Logf("%d passed%s", passed, strings.Join(skipped, ""))
	if passed+len(skipped) != len(names) || len(skipped) > 1 {
		t.Errorf("want %d tests, of which at most one skips itself", len(names))
	}
}

// TestTxnEtl passes records through a chain of three transactional consumer groups whose members come and go. One node is killed meanwhile.
func TestFranzGoTxnEtl(t *testing.T) {
	c := startWhippet(t, 3)
	suite := launch(t, "suite", c.franzSuite(t, "TestTxnEtl")...)
	var victim int32
	eventually(t, "the transactions of the first group", func(ctx context.Context) error {
		failIfEnded(t, suite)
		listed, err := c.transactions(ctx, "CompleteCommit")
		if len(listed) < 2 {
			return errors.Join(err, fmt.Errorf("%d producers have committed", len(listed)))
		}
		victim = listed[0].Coordinator
		return nil
	})
	c.nodes[victim].Kill()
	failIfEnded(t, suite)
	c.restart(t, victim)
	check(t, awaitExit(t, suite))
	expect(t, readLog(t, "suite"), `\n--- PASS: TestTxnEtl `, `--- PASS: TestTxnEtl/sticky/848/static `)
}

func expect(t *testing.T, out string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("no match for %s in:\n%s", pattern, out)
		}
	}
}

func TestKcat(t *testing.T) {
	c := startWhippet(t, 1)
	var sent []string
	for _, codec := range allCodecs {
		lines := numbered(codec+"-%d-"+strings.Repeat("x", 200), 0, 20)
		run(t, strings.Join(lines, "\n"), "kcat", "-b", c.brokers, "-P", "-t", "kcat", "-z", codec)
		sent = append(sent, lines...)
	}
	check(t, sameSet(values(c.records(t, "kcat")), sent))
	c.checkCodecs(t, library{name: "kcat", codecs: allCodecs})
	out := run(t, "", "kcat", "-b", c.brokers, "-G", "g", "-X", "auto.offset.reset=earliest", "-e", "kcat")
	check(t, sameSet(strings.Fields(out), sent))
	c.awaitCommitted(t, "g", "kcat")
	check(t, sameSet(strings.Fields(run(t, "", "kcat", "-b", c.brokers, "-G", "pattern", "-o", "beginning", "-e", "^kc.*")), sent))
	expect(t, run(t, "", "kcat", "-b", c.brokers, "-L"), `topic "kcat" with 1 partitions`)
	expect(t, run(t, "", "kcat", "-b", c.brokers, "-Q", "-t", "kcat:0:-1"), `offset 100\b`)
}

// tool runs one of Kafka's command-line tools. The command is its class and its arguments, separated by spaces.
func (c *cluster) tool(t *testing.T, input, command string) string {
	t.Helper()
	words := strings.Fields(command)
	return run(t, input, java(t, "kafka", "org.apache.kafka.tools."+words[0], append(words[1:], "--bootstrap-server", c.brokers)...)...)
}

func testTransactionsTool(t *testing.T, c *cluster) {
	tool := func(command string) string { return c.subcommand(t, "TransactionsCommand", command) }
	c.createTopic(t, "orders", 1)
	check(t, c.beginTransaction(t, "done", "orders", "committed").EndTransaction(deadline(t), kgo.TryCommit))
	open := c.beginTransaction(t, "open", "orders", "aborted")
	id, epoch, err := open.ProducerID(deadline(t))
	check(t, err)
	expect(t, tool("list"), `done\s+\d\s+\d+\s+CompleteCommit`, fmt.Sprintf(`open\s+\d\s+%d\s+Ongoing`, id))
	expect(t, tool("describe --transactional-id open"), fmt.Sprintf(`open\s+%d\s+%d\s+Ongoing\s+900000\s+\d+\s+\d+\s+orders-0`, id, epoch))
	expect(t, tool("describe-producers --topic orders --partition 0"), fmt.Sprintf(`(?m)^%d\s+%d\s+-?\d+\s+0\s+\d+\s+2\s*$`, id, epoch))
	// With a limit of 0 the open transaction is a candidate, and its coordinator must vouch for it. Only the heading is printed.
	expect(t, tool("find-hanging --topic orders --partition 0 --max-transaction-timeout 0"), `^Topic\s.*\n$`)
	tool("forceTerminateTransaction --transactionalId open")
	c.awaitStable(t, "orders")
	if err := open.EndTransaction(deadline(t), kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("the commit of the terminated transaction returned %v", err)
	}
	check(t, sameSet(c.committedValues(t, "orders"), []string{"committed"}))
}

// Each subtest has a topic of its own, so that it can run alone.
func TestTools(t *testing.T) {
	c := startWhippet(t, 1)
	lines := numbered("line-%d", 0, 10)
	fill := func(t *testing.T, topic string) {
		c.createTopic(t, topic, 1)
		c.produce(t, topic, lines...)
	}
	t.Run("topics", func(t *testing.T) {
		c.tool(t, "", "TopicCommand --create --topic topics --partitions 2 --config retention.ms=3600000")
		c.tool(t, "", "TopicCommand --alter --topic topics --partitions 3 --replica-assignment 0,0,0")
		expect(t, c.tool(t, "", "TopicCommand --describe --topic topics"),
			`PartitionCount: 3\s+ReplicationFactor: 1`, `retention.ms=3600000`, `Partition: 2\s+Leader: 0\s+Replicas: 0\s+Isr: 0`)
		c.tool(t, "", "TopicCommand --delete --topic topics")
		if out := run(t, "", "kcat", "-b", c.brokers, "-L"); strings.Contains(out, `"topics"`) {
			t.Errorf("the topic still exists: %s", out)
		}
	})
	t.Run("console", func(t *testing.T) {
		c.tool(t, strings.Join(lines, "\n"), "ConsoleProducer --topic console")
		check(t, sameSet(values(c.records(t, "console")), lines))
		out := c.tool(t, "", "consumer.ConsoleConsumer --topic console --from-beginning --max-messages 10")
		expect(t, out, strings.Join(lines, "\n"))
	})
	t.Run("groups", func(t *testing.T) {
		fill(t, "groups")
		const tool = "consumer.group.ConsumerGroupCommand --group g "
		c.tool(t, "", tool+"--reset-offsets --topic groups --to-offset 7 --execute")
		expect(t, c.tool(t, "", "consumer.group.ConsumerGroupCommand --describe --all-groups"), `g\s+groups\s+0\s+7\s+10\s+3\b`)
		check(t, sameSet(strings.Fields(run(t, "", "kcat", "-b", c.brokers, "-G", "g", "-e", "groups")), lines[7:]))
		expect(t, c.tool(t, "", "GroupsCommand --list"), `g\s+Classic\s+consumer`)
		expect(t, c.tool(t, "", tool+"--delete"), `was successful`)
	})
	t.Run("configs", func(t *testing.T) {
		fill(t, "configs")
		const tool = "ConfigCommand --entity-type topics --entity-name configs "
		c.tool(t, "", tool+"--alter --add-config max.message.bytes=1000")
		expect(t, c.tool(t, "", tool+"--describe"), `max.message.bytes=1000 `)
		expect(t, c.tool(t, "", tool+"--describe --all"), `cleanup.policy=delete .*synonyms=\{DEFAULT_CONFIG:log.cleanup.policy=delete\}`)
		_, err := try(deadline(t), strings.Repeat("x", 2000), "kcat", "-b", c.brokers, "-P", "-t", "configs")
		expect(t, fmt.Sprint(err), `Broker: Message size too large`)
		expect(t, c.tool(t, "", "ConfigCommand --entity-type brokers --describe --all"), `num.partitions=1 `)
	})
	t.Run("quotas", func(t *testing.T) {
		const ofUser, ofAddress = "ConfigCommand --user billing --client-defaults ", "ConfigCommand --ip 10.0.0.1 "
		c.tool(t, "", ofUser+"--alter --add-config producer_byte_rate=1024,request_percentage=0.5")
		c.tool(t, "", ofUser+"--alter --delete-config request_percentage")
		expect(t, c.tool(t, "", ofUser+"--describe"), `user-principal 'billing', the default client-id are producer_byte_rate=1024.0\s*$`)
		c.tool(t, "", ofAddress+"--alter --add-config connection_creation_rate=5")
		expect(t, c.tool(t, "", "ConfigCommand --entity-type ips --describe"), `ip '10.0.0.1' are connection_creation_rate=5.0`)
	})
	t.Run("log-dirs", func(t *testing.T) {
		fill(t, "dirs")
		expect(t, c.tool(t, "", "LogDirsCommand --describe --topic-list dirs"), `"partition":"dirs-0","size":[1-9]`)
	})
	t.Run("delete-records", func(t *testing.T) {
		fill(t, "trimmed")
		file := writeFile(t, "offsets.json", `{"version": 1, "partitions": [{"topic": "trimmed", "partition": 0, "offset": 4}]}`)
		expect(t, c.tool(t, "", "DeleteRecordsCommand --offset-json-file "+file), `low_watermark: 4\b`)
		check(t, sameSet(values(c.records(t, "trimmed")), lines[4:]))
		expect(t, c.tool(t, "", "GetOffsetShell --time earliest"), `trimmed:0:4\b`)
	})
	t.Run("transactions", func(t *testing.T) { testTransactionsTool(t, startWhippet(t, 3)) })
	t.Run("performance", func(t *testing.T) {
		c.tool(t, "", "ProducerPerformance --topic performance --num-records 500 --record-size 100 --throughput -1")
		if n := len(c.records(t, "performance")); n != 500 {
			t.Errorf("got %d records, want 500", n)
		}
		expect(t, c.tool(t, "", "ConsumerPerformance --topic performance --num-records 500 --timeout 300000"), `, 500, `)
	})
	t.Run("leader-election", func(t *testing.T) {
		c := startWhippet(t, 3)
		c.createTopic(t, "elected", 1)
		c.produce(t, "elected", lines...)
		preferred := c.leader(t, "elected")
		c.nodes[preferred].Kill()
		c.produce(t, "elected", "after the failover")
		c.restart(t, preferred)
		// The cluster restores preferred leaders by itself after a minute, which a starved JVM can take to start.
		expect(t, c.tool(t, "", "LeaderElectionCommand --election-type preferred --topic elected --partition 0"),
			`Successfully completed leader election|Valid replica already elected`)
		eventually(t, "the preferred leader", func(context.Context) error {
			if leader := c.leader(t, "elected"); leader != preferred {
				return fmt.Errorf("broker %d leads", leader)
			}
			return nil
		})
		check(t, sameSet(values(c.records(t, "elected")), append(lines, "after the failover")))
	})
}
