package http_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestScheduleRoutes(t *testing.T) {
	t.Parallel()
	srv := whippettest.Start(t)
	root := visit(t, srv.URL()).login(whippettest.Username, whippettest.Password)
	const queue = " /streams/kafka/topics/t/queues/q"
	root.do("POST /kafka/topics", `{"name":"t"}`)
	root.do("POST /kafka/topics", `{"name":"dead"}`)
	root.want(404, "GET"+queue+"/scheduled", "")
	root.want(204, "PUT"+queue, `{"configs":{"whippet.allow.delays":true,"errors.deadletterqueue.topic.name":"dead"}}`)
	c, err := client.Connect(t.Context(), srv.ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	due := time.Now().Add(time.Hour).Truncate(time.Second)
	keyed := client.Record{Key: []byte("k"), Value: []byte(strings.Repeat("aaa", 100))}.Message()
	keyed.DeliverAt = due.Add(time.Second)
	messages := []client.Message{keyed, {Payload: []byte("x"), DeliverAt: due}, {Payload: []byte("now")}}
	_, err = c.Send(t.Context(), "kafka", "t", wire.PartitionID(0), messages...)
	if err != nil {
		t.Fatal(err)
	}
	var first struct{ Next string }
	err = json.Unmarshal(root.want(200, "GET"+queue+"/scheduled?limit=1", "").body, &first)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		status              int
		request, body, want string
	}{
		{200, "GET" + queue + "/scheduled", "", fmt.Sprintf(
			`{"messages":[{"partition_id":0,"offset":1,"due":%d,"key":null,"value":"eA==","value_size":1},{`, due.UnixMicro())},
		{200, "GET" + queue + "/scheduled?limit=1&after=" + first.Next, "",
			`"key":"aw==","value":"` + strings.Repeat("YWFh", 85) + `YQ==","value_size":300}],"next":null}`},
		{400, "GET" + queue + "/scheduled?limit=0", "", "from 1 to 1000"},
		{400, "GET" + queue + "/scheduled?limit=1001", "", "from 1 to 1000"},
		{400, "GET" + queue + "/scheduled?after=1-2-3x", "", "earlier response"},
		{400, "GET" + queue + "/scheduled?count=1", "", "unknown query parameter"},
		{422, "POST" + queue + "/cancel", `{}`, "specify either"},
		{422, "POST" + queue + "/cancel", `{"offset":1}`, "specify either"},
		{422, "POST" + queue + "/cancel", `{"key":"aw==","partition_id":0}`, "specify either"},
		{400, "POST" + queue + "/cancel", `{"key":"aw==","partition":0}`, "unknown field"},
		{400, "POST" + queue + "/cancel", `{"key":""}`, "1 to 4096 bytes"},
		{404, "POST" + queue + "/cancel", `{"partition_id":1,"offset":1}`, "partition_not_found"},
		{400, "POST" + queue + "/cancel", `{"partition_id":0,"offset":3}`, "no committed record at offset 3"},
		{409, "POST" + queue + "/cancel", `{"partition_id":0,"offset":2}`, `"id":9247,"code":"not_scheduled"`},
		{200, "POST" + queue + "/cancel", `{"partition_id":0,"offset":1}`, `{"canceled":1}`},
		{200, "POST" + queue + "/cancel", `{"partition_id":0,"offset":1}`, `{"canceled":0}`},
		{200, "POST" + queue + "/cancel", `{"key":"aw=="}`, `{"canceled":1}`},
		{200, "GET" + queue + "/scheduled", "", `{"messages":[],"next":null}`},
	} {
		got := string(root.want(step.status, step.request, step.body).body)
		if !strings.Contains(got, step.want) {
			t.Errorf("%s %s: got %s, want %s", step.request, step.body, got, step.want)
		}
	}
}
