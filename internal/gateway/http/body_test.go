package http_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestBodyForms(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const topics, balanced = "POST /streams/s/topics", `{"partitioning":{"kind":"balanced"},"messages":`
	for body, cause := range map[string]string{"\uFEFF{}": `\ufeff`, "\xFF\xFE{\x00}\x00": "not UTF-8"} {
		if a := root.want(400, "POST /streams", body); !strings.Contains(string(a.body), cause) {
			t.Errorf("%q: %s", body, a.body)
		}
	}
	root.want(200, "POST /personal-access-tokens", `{"name":"week","expiry":"7d"}`)
	root.want(200, topics, `{"name":"plain","partitions_count":1}`)
	a := root.want(200, topics, `{"name":"full","partitions_count":1,"durability":"persisted","segment_size":2097152,"message_expiry":"1.5h",
		"max_topic_size":"100MB"}`)
	got := fmt.Sprint(a.at("message_expiry"), " ", a.at("max_topic_size"), " ", a.at("options", "durability", "value"), " ",
		a.at("options", "segment_size", "value"))
	if got != "5400000000 100000000 persisted 2097152" {
		t.Errorf("got %s", got)
	}
	if warnings := a.header.Values("Warning"); len(warnings) > 0 {
		t.Errorf("warnings about known fields: %q", warnings)
	}
	a = root.want(200, topics, `{"name":"nested","partitions_count":1,"options":{"message_expiry":"1.5s"}}`)
	if got := fmt.Sprint(a.at("message_expiry")); got != "1500000" {
		t.Errorf("message_expiry in options: %s", got)
	}

	for _, c := range []struct{ request, body, want string }{
		{topics, `{"name":"a","partitions_count":1,"retention":"7d"}`, "unknown field `retention`"},
		{topics, `{"name":"b","partitions_count":1,"message_expiry":"1M"}`, "read as months"},
		{"PUT /streams/s/topics/t", `{"name":"t","durability":"persisted"}`, "unknown field `durability`"},
		{"PUT /users/me", `{"naïve\n":1}`, "unknown field `na?ve?`"},
		{"POST" + messages, balanced + `[{"payload":"eA==","headers":{}},{"payload":"eA==","headers":{}}]}`, "`messages.headers`"},
		{"POST" + messages, balanced + `[{"payload":"eA=="}],"headers":{}}`, "unknown field `headers`"},
	} {
		a := root.do(c.request, c.body)
		if warnings := a.header.Values("Warning"); a.status > 299 || len(warnings) != 1 || !strings.Contains(warnings[0], c.want) {
			t.Errorf("%s: %d %s, warnings %q", c.body, a.status, a.body, warnings)
		}
	}
	for _, c := range []struct{ request, body, want string }{
		{"POST /streams", `{"name":5}`, "field `name` must be a string (got number)"},
		{"POST /streams", `[]`, "it must be an object"},
		{topics, `{"name":"c","partitions_count":"3"}`, "field `partitions_count` must be an integer from 0 to 4294967295"},
		{topics, `{"name":"c","partitions_count":1,"message_expiry":"soon"}`, "field `message_expiry` must be a number of microseconds or"},
		{topics, `{"name":"c","partitions_count":1,"max_topic_size":true}`, "field `max_topic_size` must be a number of bytes or"},
		{"POST" + messages, balanced + `[{"payload":{}}]}`, "field `messages.0.payload` must be a base64 string"},
		{"POST" + messages, balanced + `[{"payload":"hello!"}]}`, "must be base64"},
	} {
		if a := root.want(422, c.request, c.body); !strings.Contains(string(a.body), c.want) {
			t.Errorf("%s: %s", c.body, a.body)
		}
	}
	if a := root.want(400, topics, `{"name":"c","partitions_count":1,"durability":"persistent"}`); a.at("field") != "durability" {
		t.Errorf("the option is not named: %s", a.body)
	}
	root.want(400, "POST"+messages, balanced+`[{"payload":"eA=="}]}{}`)
}

// Loading the document checks each example against its schema.
func TestEveryRequestBodyHasAnExample(t *testing.T) {
	d, err := readDocument()
	if err != nil {
		t.Fatal(err)
	}
	for pattern, op := range d.operations {
		if op.RequestBody != nil && op.RequestBody.Value.Content.Get("application/json").Schema.Value.Example == nil {
			t.Errorf("%s has no example", pattern)
		}
	}
}
