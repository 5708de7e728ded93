package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestRefusalsNameTheCause(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s", "topic create s t 1 --set cleanup.policy=compact")
	for line, want := range map[string]string{
		"topic create s u 1 --set cleanup.policy=compacted":              `option "cleanup.policy"`,
		"topic create s u 1 --set retention.msec=1000":                   `"retention.msec"`,
		"topic create s u 1 --set kafka_name=s.t":                        `another topic has the Kafka name "s.t"`,
		"topic create s u 1 --set cleanup.policy=compact --retention 1d": "--set cleanup.policy=compact,delete",
		"topic update s t --max-topic-size 10GB":                         "--set cleanup.policy=compact,delete",
		"message send s t keyless":                                       "--message-key",
		"consumer-group delete s t billing":                              "add --kafka",
	} {
		if code, out := runLine(t.Context(), connect, line); code == exitOK || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d, %s", line, code, out)
		}
	}
	mustRun(t, connect, "topic update s t --max-topic-size 10GB --set cleanup.policy=compact,delete")
}

func TestOptionsListsEveryTopicOption(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	out := mustRun(t, node.ConnectionString(), "options topic")
	for _, key := range []string{"segment_size", "replication_factor", "kafka_name", "cleanup.policy", "partition_resize_policy"} {
		if strings.Count(out, "\n| "+key+" ") != 1 {
			t.Errorf("%s is not listed once in\n%s", key, out)
		}
	}
	commandsOn(t, node, "http")("options topic", exitOK, regexp.QuoteMeta(out))
}
