package http_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestDeferredPoll(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const deferred = messages + "/deferred?kind=next&"
	root.want(200, "GET"+deferred+"wait_us=1000", "").is(
		`{"partition_id":0,"current_offset":0,"count":0,"messages":[],"context":{"incarnation":"*","owner_generation":0,"metadata_op":"*"}}`)
	waited := make(chan reply)
	go func() { waited <- root.do("POST"+deferred+"auto_commit=true&wait_us=30000000&min_count=2", "") }()
	root.want(201, "POST"+messages, produce(0, "eA=="))
	root.want(201, "POST"+messages, produce(0, "eQ=="))
	if a := <-waited; a.status != 200 || a.at("count") != json.Number("2") {
		t.Errorf("%d %s", a.status, a.body)
	}
	for query, count := range map[string]json.Number{
		"kind=next&wait_us=0": "0", "kind=first&max_bytes=344": "1", "kind=last&count=1": "1", "kind=timestamp&value=1": "2", "value=1": "1",
	} {
		if a := root.want(200, "GET"+messages+"/deferred?"+query, ""); a.at("count") != count {
			t.Errorf("%s: %s, want %s messages", query, a.body, count)
		}
	}
	for _, query := range []string{
		"auto_commit=true", "wait_us=600000001", "min_count=0", "min_count=11", "max_bytes=343", "request_timeout_us=1500000", "context=7",
	} {
		if name, _, _ := strings.Cut(query, "="); !strings.Contains(string(root.want(400, "GET"+deferred+query, "").body), name) {
			t.Errorf("the refusal of %s does not name it", query)
		}
	}
	root.want(400, "POST"+deferred, "")
	root.refused(404, 3007, "partition_not_found", "GET"+deferred+"partition_id=9", "")
	root.refused(404, 404, "not_found", "GET /streams/s/topics/x/messages/deferred", "")
}

func TestStaleContext(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	describe := func() string {
		a := root.want(200, "GET /streams/s/topics/t", "")
		if got := fmt.Sprint(a.at("partitions", 0, "members"), a.at("partitions", 0, "in_sync_members")); got != "[0] [0]" {
			t.Errorf("members: %s", got)
		}
		text, _ := json.Marshal(a.at("partitions", 0, "context"))
		return string(text)
	}
	stale := describe()
	root.want(204, "DELETE /streams/s", "")
	root.topic()
	requests := func(context string) [][2]string {
		return [][2]string{
			{"POST" + messages, `{"context":` + context + "," + produce(0, "eA==")[1:]},
			{"PUT /streams/s/topics/t/consumer-offsets", `{"partition_id":0,"offset":0,"context":` + context + "}"},
			{"GET" + messages + "?context=" + url.QueryEscape(context)},
			{"GET" + messages + "/deferred?context=" + url.QueryEscape(context)},
		}
	}
	for _, r := range requests(stale) {
		root.refused(409, 87, "history_unavailable", r[0], r[1])
	}
	root.want(201, "POST"+messages, produce(0, "eA==")) // the connection does not keep the context
	for _, r := range requests(describe()) {
		if a := root.do(r[0], r[1]); a.status >= 300 || a.header.Get("Warning") != "" {
			t.Errorf("%s: %d %s %v", r[0], a.status, a.body, a.header)
		}
	}
	root.want(422, "POST"+messages, `{"context":`+stale+`,"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":"eA=="}]}`)
}
