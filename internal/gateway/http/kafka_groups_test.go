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
