package http_test

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

// useQueue makes the series of queues exist.
func useQueue(t *testing.T) func(*whippettest.Server) {
	return func(srv *whippettest.Server) {
		root := visit(t, srv.URL()).login(whippettest.Username, whippettest.Password)
		root.do("POST /kafka/topics", `{"name":"jobs"}`)
		root.want(204, "PUT /streams/kafka/topics/jobs/queues/q", "")
		root.want(200, "GET /queues", "") // waits until the primary has started it
	}
}

func TestQueueRoutes(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.resetTenantTopic()
	const topic, queue = " /streams/s/topics/t", " /streams/s/topics/t/queues/a%2Fb"
	ack := func(fields string) string { return `{"acknowledgements":[{"receipt":"RECEIPT",` + fields + `}]}` }
	receipt, findReceipt := "none", regexp.MustCompile(`"receipt":"(.*?)"`)
	for _, step := range []struct {
		status              int
		request, body, want string
	}{
		{404, "POST" + queue + "/receive", "", "queue_not_found"},
		{404, "PUT" + queue + "?create=False", "", "queue_not_found"},
		{404, "PUT" + queue + "?create=false", "", "queue_not_found"},
		{400, "PUT" + queue, `{"max_deliveries":3}`, "unknown field"},
		{400, "PUT" + queue, `{"configs":{"share.delivery.count.limit":"many"}}`, "share.delivery.count.limit"},
		{422, "PUT" + queue, `{"name":"other"}`, "cannot be renamed"},
		{204, "PUT" + queue, `{"configs":{"share.record.lock.duration.ms":"1min","whippet.backoff.ms":0,"share.delivery.count.limit":9}}`, ""},
		{409, "POST" + topic + "/queues", `{"name":"a/b"}`, "queue_exists"},
		{204, "PUT" + queue, `{"configs":{"share.delivery.count.limit":null}}`, ""},
		{200, "GET" + queue, "", `"share.delivery.count.limit":"5"`},
		{200, "GET /metrics", "", `whippet_queue_backlog_messages{queue="a/b",stream="s",topic="t"} 1`},
		{422, "POST" + queue + "/acknowledge", ack(`"action":"accept"`), "not a receipt"},
		{422, "POST" + queue + "/receive", `{"wait_ms":30001}`, "at most"},
		{400, "POST" + queue + "/receive", `{"count":0}`, "at least 1"},
		{200, "POST" + queue + "/receive", "", `"lock_duration_ms":60000`},
		{200, "POST" + queue + "/receive", `{"wait_ms":1}`, `"messages":[]`},
		{200, "GET /queues", "", `"backlog":1,"locked":1`},
		{422, "POST" + queue + "/acknowledge", ack(`"action":"nack"`), "unknown action"},
		{400, "POST" + queue + "/acknowledge", ack(`"action":"release","delay":5`), "unknown field"},
		{400, "POST" + queue + "/acknowledge", ack(`"action":"accept","delay_ms":5`), "only a release"},
		{200, "POST" + queue + "/acknowledge", ack(`"action":"renew"`), `"lock_duration_ms":60000,"failed":[]`},
		{200, "POST" + queue + "/acknowledge", ack(`"action":"release","delay_ms":600000`), `"failed":[]`},
		{200, "GET /metrics", "", `whippet_queue_delayed_messages{queue="a/b",stream="s",topic="t"} 1`},
		{200, "POST" + queue + "/acknowledge", ack(`"action":"renew"`), `"index":0,"id":9245,"code":"lock_lost"`},
		{201, "POST" + topic + "/records", `{"key":"aw==","value":"eQ=="}`, ""},
		{200, "POST" + queue + "/receive", ack(`"action":"accept"`), `"deliveries":1,"key":"aw=="`},
		{200, "GET" + topic + "/queues", "", `"backlog":1,"locked":1,"delayed":0`},
		{422, "POST" + queue + "/reset", `{"to":"offset"}`, "value"},
		{422, "POST" + queue + "/reset", `{"to":"time","value":1800000000}`, "microseconds"},
		{400, "POST" + queue + "/reset", `{"to":"middle"}`, "middle"},
		{400, "POST" + queue + "/reset", `{"to":"latest","partition":0}`, "unknown field"},
		{204, "POST" + queue + "/reset", `{"to":"earliest"}`, ""},
		{200, "GET" + queue, "", `"backlog":2,"locked":0`},
		{204, "DELETE" + topic + "/purge", "", ""},
		{200, "POST" + queue + "/acknowledge", ack(`"action":"accept"`), "stale_receipt"},
		{204, "DELETE" + queue, "", ""},
		{404, "GET" + queue, "", "queue_not_found"},
	} {
		got := root.do(step.request, strings.ReplaceAll(step.body, "RECEIPT", receipt))
		if got.status != step.status || !bytes.Contains(got.body, []byte(step.want)) {
			t.Errorf("%s %s: %d %.900s, want %d with %s", step.request, step.body, got.status, got.body, step.status, step.want)
		}
		if found := findReceipt.FindSubmatch(got.body); found != nil {
			receipt = string(found[1])
		}
	}
}

func TestWorkersGetRecordsAsTheyWereSent(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	const topic = " /streams/kafka/topics/jobs"
	root.do("POST /kafka/topics", `{"name":"jobs"}`)
	root.want(204, "PUT"+topic+"/queues/q", "")
	long := strings.Repeat("eHh4", 3000)
	for record, want := range map[string]string{
		`"value":"e30=","headers":[{"name":"h","value":""}]`:             `"value":{"size":2,"format":"json","text":"{}","bytes":"e30="}`,
		`"value":"e30=","headers":[{"name":"h","value":"` + long + `"}]`: `"bytes":"` + long + `"}}]`,
		`"value":null`: `"value":null`,
		`"value":""`:   `"value":{"size":0,`,
	} {
		root.want(201, "POST"+topic+"/records", `{"key":"aw==",`+record+"}")
		if got := root.do("POST"+topic+"/queues/q/receive", `{"wait_ms":30000}`); !bytes.Contains(got.body, []byte(want)) {
			t.Errorf("%.80s: got %.900s", record, got.body)
		}
	}
}
