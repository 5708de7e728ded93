package http_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/whippettest"
)

func TestKafkaGroups(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	root := visit(t, node.URL()).login(whippettest.Username, whippettest.Password)
	shows := func(request string, parts ...string) {
		t.Helper()
		body := string(root.want(200, request, "").body)
		for _, part := range parts {
			if !strings.Contains(body, part) {
				t.Errorf("%s lacks %s:\n%s", request, part, body)
			}
		}
	}
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":1}`)
	const group, reset = "/streams/s/topics/t/kafka-group?name=..", "POST /streams/s/topics/t/consumers/reset"
	root.want(404, "GET "+group, "")
	root.want(404, reset, `{"kind":"kafka_group","id":"..","to":"first"}`)
	root.want(400, "GET /streams/s/topics/t/kafka-group", "")

	member, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup(".."), kgo.ConsumeTopics("s.t"),
		kgo.DefaultProduceTopic("s.t"), kgo.DisableAutoCommit(), kgo.ClientID("worker"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if err := member.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...); err != nil {
		t.Fatal(err)
	}
	shows("GET "+group, `"behind":2,`, `"state":"Stable"`, `"client_id":"worker","host":"127.0.0.1","partitions":[0]`)
	shows("GET /consumer-groups?include=kafka_group", `"name":"..","members_count":1,`, `"lag":2,"kind":"kafka_group"`)
	shows("GET /consumer-groups", "[]")
	root.want(409, reset, `{"kind":"kafka_group","id":"..","to":"last"}`)
	root.want(409, "DELETE "+group, "")
	member.Close()

	root.want(200, reset, `{"kind":"kafka_group","id":"..","to":"offset","value":2}`)
	shows("GET "+group, `"behind":1,`, `"stored_offset":2`, `"state":"Empty","members":[]`)
	root.want(204, "DELETE "+group, "")
	root.want(404, "DELETE "+group, "")
}

func TestWholeKafkaGroups(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	root := visit(t, node.URL()).login(whippettest.Username, whippettest.Password)
	shows := func(status int, request, body string, parts ...string) {
		t.Helper()
		got := string(root.want(status, request, body).body)
		for _, part := range parts {
			if !strings.Contains(got, part) {
				t.Errorf("%s %s lacks %s:\n%s", request, body, part, got)
			}
		}
	}
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":1}`)
	const group, seek = "/kafka/group?name=..", "POST /kafka/group/seek?name=.."
	shows(200, "GET /kafka/groups", "", `{"complete":true,"groups":[]}`)
	root.want(404, "GET "+group, "")
	root.want(400, "GET /kafka/group", "")
	shows(404, seek, `{"to":"start"}`, "name its topics")
	shows(422, seek, `{"to":"start","topics":[]}`, "select all topics")
	shows(422, seek, `{"to":"start","topics":[{"topic":"s.t","partitions":[]}]}`, "select all partitions")

	member, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup(".."), kgo.ConsumeTopics("s.t"),
		kgo.DefaultProduceTopic("s.t"), kgo.DisableAutoCommit(), kgo.ClientID("worker"), kgo.SoftwareNameAndVersion("library", "1.2"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if err := member.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := member.PollRecords(t.Context(), 1).Err(); err != nil {
		t.Fatal(err)
	}
	shows(200, "GET /kafka/groups", "", `"name":"..","type":"classic","state":"Stable"`, `"members_count":1,"topics":["s.t"],"lag":null`)
	shows(200, "GET "+group, "", `"client_id":"worker","host":"127.0.0.1","assignment":[{"topic":"s.t","partitions":[0]}]`,
		`"committed_offset":null,"start_offset":0,"end_offset":3,"lag":null`)
	shows(200, "GET /connections", "", `"client_id":"worker","software_name":"library","software_version":"1.2","groups":[".."]`)
	shows(200, "GET /activity/streams", "", `"groups":[{"name":"..","behind":0}]`)
	shows(200, "GET /stats", "", `"consumer_groups_count":1`)
	shows(200, seek, `{"to":"end","dry_run":true}`, `"members_count":1`, `"previous_offset":null,"offset":3`)
	shows(409, seek, `{"to":"end"}`, "consumer_group_in_use")
	root.want(409, "DELETE "+group, "")
	shows(409, "DELETE /kafka/group/offsets?name=..&topic=s.t", "", "subscribes")
	member.Close()

	shows(200, seek, `{"to":"offsets","offsets":[{"topic":"s.t","partition_id":0,"offset":2}]}`, `"dry_run":false`)
	for body, reason := range map[string]string{
		`{"to":"end","dryRun":true}`:                                           "unknown field",
		`{"to":"end","topics":[{"topic":"s.t","partition":1}]}`:                "unknown field `topics.partition`",
		`{"to":"end","value":1}`:                                               "takes no value",
		`{"to":"end","group":"other"}`:                                         "takes no group",
		`{"to":"end","offsets":[{"topic":"s.t","partition_id":0,"offset":1}]}`: "takes no offsets",
		`{"to":"offset"}`:                                                      "requires value",
		`{"to":"offset","value":4}`:                                            "past the end offset 3",
		`{"to":"timestamp","value":1700000000000}`:                             "looks like milliseconds",
		`{"to":"offsets","offsets":[{"topic":"s.t","partition_id":0}]}`:        "requires topic, partition_id and offset",
	} {
		shows(400, seek, body, reason)
	}
	shows(200, seek, `{"to":"shift","value":-5}`, `"previous_offset":2,"offset":0,"clamped":true`)
	shows(200, seek, `{"to":"offsets","offsets":[{"topic":"s.t","partition_id":0,"previous_offset":null,"offset":1,"clamped":false}]}`)
	shows(400, seek+"&dry_run=true", `{"to":"end"}`, "unknown query parameter")
	shows(400, "DELETE "+group+"&dry_run=true", "", "unknown query parameter")
	shows(400, "DELETE /kafka/group/offsets?name=..&topic=s.t&partition=1", "", "unknown query parameter")
	shows(400, "DELETE /kafka/group/offsets?name=..&topic=s.t&partition_id=0&partition_id=1", "", "more than once")
	shows(200, "GET "+group, "", `"committed_offset":1`)
	root.want(400, "DELETE "+group+"&topic=s.t", "")
	root.want(204, "DELETE /kafka/group/offsets?name=..&topic=s.t&partition_id=0", "")
	shows(200, "GET "+group, "", `"offsets":[]`)
	root.want(204, "DELETE "+group, "")
	root.want(404, "DELETE "+group, "")
}
