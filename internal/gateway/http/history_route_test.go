package http_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/whippetmq/whippet/server"
)

// The history shows each user what the live routes would.
func TestHistoryPermissions(t *testing.T) {
	t.Parallel()
	const history = "GET /activity/history"
	root := startAsRoot(t, func(c *server.Config) { c.HTTP.WebUI = true })
	root.topic()
	root.want(201, "POST"+messages, batchOf("a", "b", "c"))
	root.want(200, "POST /streams/s/topics/t/consumer-groups", `{"name":"g"}`)
	root.want(200, "POST /streams/s/topics", `{"name":"other","partitions_count":2}`)
	root.want(201, "POST /streams/s/topics/other/messages", batchOf("d", "e"))
	root.want(200, "POST /streams/s/topics/other/consumer-groups", `{"name":"g"}`)
	root.want(200, "POST /users", `{"username":"nobody","password":"secret","status":"active"}`)
	reader := root.createReader()
	newestLag := func(c *caller) any {
		a := c.want(200, history, "")
		if n := len(a.at("lag").([]any)); n > 0 {
			return a.at("lag", n-1, "messages")
		}
		return nil
	}
	retry := time.NewTicker(100 * time.Millisecond)
	defer retry.Stop()
	for deadline := time.Now().Add(time.Minute); newestLag(root) != json.Number("5"); <-retry.C {
		if time.Now().After(deadline) {
			t.Fatalf("no sample with a lag of 5: %s", root.want(200, history, "").body)
		}
	}
	if got := newestLag(reader); got != json.Number("3") {
		t.Errorf("lag for a reader of one topic: %v, want 3", got)
	}
	if a := reader.want(200, history, ""); len(a.at("traffic").([]any)) > 0 {
		t.Errorf("traffic without the permission to read servers: %s", a.body)
	}
	root.login("nobody", "secret").want(200, history, "").is(`{"interval":5000000,"send_bounds":"*","traffic":[],"lag":[]}`)
}
