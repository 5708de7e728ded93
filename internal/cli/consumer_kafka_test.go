package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/cli/groupcmd"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestManageKafkaGroups(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	refused := func(line, want string) {
		t.Helper()
		if code, out := runLine(t.Context(), connect, line); code != exitError || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d\n%s", line, code, out)
		}
	}
	next := func(consumer string) (group groupcmd.KafkaGroupView) {
		t.Helper()
		if err := json.Unmarshal([]byte(mustRun(t, connect, "--json consumer get a "+consumer)), &group); err != nil {
			t.Fatal(err)
		}
		return group
	}
	mustRun(t, connect, "stream create a", "topic create a t 1 --set kafka_name=pinned", "topic create a u 1", "message send a t m0 m1 m2 m3",
		"consumer-group create a t billing", "message send a u m0", "consumer-offset set audit a u 0 0")
	refused("consumer copy a t billing billing --to-kind kg", "has no committed offsets")
	mustRun(t, connect, "consumer reset a t billing --offset 2", "consumer copy a t billing billing --to-kind kafka-group",
		"consumer copy a u audit billing --to-kind kafka-group")

	// A Kafka consumer continues where the Iggy group has stopped.
	member, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("pinned"),
		kgo.DisableAutoCommit(), kgo.ClientID("worker"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	records := member.PollRecords(t.Context(), 1).Records()
	if len(records) != 1 || string(records[0].Value) != "m2" || member.CommitRecords(t.Context(), records...) != nil {
		t.Fatalf("read %v", records)
	}
	g := next("t billing --kind kafka-group")
	if len(g.Group) != 1 || g.Group[0].ClientID != "worker" || g.Partitions[0].Next != 3 || *g.Partitions[0].Member != g.Group[0].ID {
		t.Errorf("got %+v", g)
	}
	if kind := next("t billing").Kind; kind != "group" {
		t.Errorf("without --kind the name means the %s", kind)
	}
	refused("consumer reset a t billing -k kg --first", "has active members")
	refused("consumer-group delete a t billing --kafka", "has active members")
	member.Close()

	mustRun(t, connect, "consumer copy a t billing mail -k kg --to-kind consumer-group", "consumer reset a t billing -k kg --first")
	if mail, reset := next("t mail").Partitions[0].Next, next("t billing -k kg").Partitions[0].Next; mail != 3 || reset != 0 {
		t.Errorf("the copy is at %d, and the reset group at %d", mail, reset)
	}
	mustRun(t, connect, "consumer-group delete a t billing --kafka")
	refused("consumer-group delete a t billing --kafka", "has no Kafka group billing")
	if other := next("u billing"); other.Kind != "kafka-group" || other.Partitions[0].Next != 1 {
		t.Errorf("on the other topic: %+v", other)
	}
}
