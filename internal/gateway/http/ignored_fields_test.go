package http_test

import (
	"encoding/json"
	"strings"
	"testing"
)

// Iggy's clients send options and replication_factor, and expect no effect. A reset that is no array is an unknown field.
func TestIgnoredFieldsAreNamed(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(422, "POST /streams", `{"name":"c","options":[]}`)
	for _, c := range []struct{ request, body, field string }{
		{"POST /streams", `{"name":"a","options":{"owner":"sales"}}`, "options.owner"},
		{"POST /streams", `{"name":"b","options":{"tags":["x"]}}`, "options.tags"},
		{"POST /users", `{"username":"bob","password":"secret","status":"active","options":{"a":1}}`, "options.a"},
		{"POST /streams/s/topics", `{"name":"t","partitions_count":1,"replication_factor":3}`, "replication_factor"},
		{"POST /streams/s/topics", `{"name":"u","partitions_count":1,"replication_factor":0}`, "replication_factor"},
		{"PUT /streams/s", `{"name":"s","reset":false}`, "reset"},
		{"PUT /streams/s", `{"name":"s","reset":null,"options":{}}`, "reset"},
	} {
		if a := root.do(c.request, c.body); a.status > 299 || !strings.Contains(a.header.Get("Warning"), "`"+c.field+"`") {
			t.Errorf("%s: %d %s, warning %q", c.body, a.status, a.body, a.header.Get("Warning"))
		}
	}
}

func TestStreamIsRenamedWithItsOwnDescription(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.want(200, "POST /streams", `{"name":"s"}`)
	var stream map[string]any
	if err := json.Unmarshal(root.want(200, "GET /streams/s", "").body, &stream); err != nil {
		t.Fatal(err)
	}
	stream["name"] = "renamed"
	body, err := json.Marshal(stream)
	if err != nil {
		t.Fatal(err)
	}
	root.want(204, "PUT /streams/s", string(body))
	root.want(200, "GET /streams/renamed", "")
}

// Iggy 0.10's clients omit an empty reset, and send integers above 2^53 as strings.
func TestRenameWithLargeLimits(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":1,"message_expiry":"1d","max_topic_size":"10GB"}`)
	const unlimited = "18446744073709551615"
	root.want(204, "PUT /streams/s/topics/t", `{"max_topic_size":"`+unlimited+`","message_expiry":"`+unlimited+`","name":"u"}`)
	topic := root.want(200, "GET /streams/s/topics/u", "")
	for _, key := range []string{"max_topic_size", "message_expiry"} {
		if got := topic.at("options", key, "value"); got != unlimited {
			t.Errorf("%s is %v", key, got)
		}
	}
}
