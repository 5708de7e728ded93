package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

// The group stays in the middle of a rebalance, because its first member does not release the partition that the second is to get.
func TestGroupWithTheConsumerProtocol(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	prints := func(wantCode int, line string, parts ...string) {
		t.Helper()
		code, out := runLine(t.Context(), connect, line)
		for _, want := range parts {
			if code != wantCode || !strings.Contains(out, want) {
				t.Errorf("%s: exit code %d, want %d and %q\n%s", line, code, wantCode, want, out)
			}
		}
	}
	mustRun(t, connect, "stream create a", "topic create a t 2", "message send a t -p 0 m0 m1 m2", "message send a t -p 1 m0",
		"group seek g --topic a.t:0 --to-offset 1", "group seek old --topic a.t --to end")
	client, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ClientID("worker"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	heartbeat := func(member string, epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
		t.Helper()
		resp, err := (&kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 600_000, SubscribedTopicRegex: new(`a\..*`),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}).RequestWith(t.Context(), client)
		if err != nil || resp.ErrorCode != 0 {
			t.Fatalf("heartbeat: %+v, %v", resp, err)
		}
		return resp
	}
	testwait.For(t, "an assignment", func() bool { return len(heartbeat("first", 0).Assignment.Topics) > 0 })
	heartbeat("second", 0)
	testwait.For(t, "the rebalance", func() bool { return strings.Contains(mustRun(t, connect, "group list"), "Reconciling") })

	prints(exitOK, "group list --states reconciling --list-mode list", "g|consumer|Reconciling|consumer|2|2|a.t")
	if out := mustRun(t, connect, "--json group list --type classic"); strings.Count(out, `"name"`) != 1 || !strings.Contains(out, `"old"`) {
		t.Errorf("the classic groups are %s", out)
	}
	prints(exitOK, "group describe g", "uniform", "a.t:0,1", "worker at 127.0.0.1", "| 1       | -   | -   ")
	prints(exitOK, "--json group describe g", `"id":"first","type":"consumer"`, `"end_offset":1,"lag":null`, `"member_id":"first"`)
	prints(exitOK, "--json consumer get a t g --kind kafka-group", `"member_id":"first"`, `"lag_messages":2,`, `"lag_unknown":true`)
	prints(exitOK, "--json consumer-group list a t", `"name":"g","partitions_count":2,"members_count":2,"kind":"kafka-group"`)
	prints(exitOK, "--json client list", `"group_names":["g"]`)
	prints(exitError, "group seek g --to start", "has active members")
	prints(exitError, "group delete g", "has active members")
	prints(exitError, "group offset-delete g --topic a.t", "subscribes to topic")

	heartbeat("first", -1)
	heartbeat("second", -1)
	mustRun(t, connect, "group seek g --to end")
	prints(exitOK, "group list --list-mode list", "g|consumer|Empty|consumer|0|0|a.t")
	mustRun(t, connect, "group delete g")
	prints(exitError, "group describe g", "not found")
}

func TestLagOfALeftTopicCountsInNoTotal(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	mustRun(t, connect, "stream create a", "topic create a old 1", "topic create a new 1", "message send a old -p 0 m0 m1 m2",
		"message send a new -p 0 m0", "group seek g --topic a.old --topic a.new --to start")
	member, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a.new"),
		kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	err = member.PollRecords(t.Context(), 1).Err()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ line, want string }{
		{"--json group list", `"topics":["a.new","a.old"],"lag":1`},
		{"--json group describe g", `"lag":1,"members"`},
		{"--json group describe g", `"member_id":null,"left":true`},
		{"--json consumer lag a old", `"lag_messages":0,"lag_seconds":0,"left":true`},
		{"--json consumer lag a new", `"lag_messages":1,`},
	} {
		out := mustRun(t, connect, c.line)
		if !strings.Contains(out, c.want) {
			t.Errorf("%s lacks %s:\n%s", c.line, c.want, out)
		}
	}
}
