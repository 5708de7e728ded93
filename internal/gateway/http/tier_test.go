package http_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

const tieredTopic = "/streams/kafka/topics/cold"

func (c *caller) createTieredTopic() {
	c.want(200, "POST /kafka/topics", `{"name":"cold","configs":{"remote.storage.enable":"true","segment.bytes":"1MiB"}}`)
	c.awaitText("GET /metrics", `whippet_tiered_objects{stream="kafka",topic="cold"} 0`)
}

func (c *caller) awaitText(request, text string) {
	c.t.Helper()
	testwait.For(c.t, text, func() bool { return bytes.Contains(c.want(200, request, "").body, []byte(text)) })
}

// useTiering makes the series of tiered topics exist.
func useTiering(t *testing.T) func(*whippettest.Server) {
	return func(srv *whippettest.Server) {
		visit(t, srv.URL()).login(whippettest.Username, whippettest.Password).createTieredTopic()
	}
}

func TestTierRoutes(t *testing.T) {
	t.Parallel()
	objects, audit := simstore.New(), filepath.Join(t.TempDir(), "audit.log")
	node := whippettest.Start(t, whippettest.WithObjectStore(objects), whippettest.WithConfig(func(c *server.Config) { c.Audit.File = audit }))
	root := visit(t, node.URL()).login(whippettest.Username, whippettest.Password)
	expect := func(user *caller, status int, request, body, pattern string) {
		t.Helper()
		if got := user.want(status, request, body).body; !regexp.MustCompile(pattern).Match(got) {
			t.Errorf("%s %s: %.500s does not match %s", request, body, got, pattern)
		}
	}
	sealSegment := func() {
		root.want(201, "POST "+tieredTopic+"/messages", produce(0, strings.Repeat("eHh4", 350_000)))
		root.want(201, "POST "+tieredTopic+"/messages", produce(0, "eA=="))
	}
	const verify, first = "POST " + tieredTopic + "/tier/verify", `{"partition_id":0}`
	root.createTieredTopic()
	sealSegment()
	root.awaitText("GET /tier/topics", `"objects":1,`)
	expect(root, 200, "GET "+tieredTopic+"/tier", "", `"start_offset":0,"local_start_offset":0,"uploaded_end_offset":1,"end_offset":2,`)
	expect(root, 200, "GET /tier", "", `^{"location":"simulated","foreign_claims":0,"missing_objects":0`)
	expect(root, 200, "GET /metrics", "", `whippet_tiered_bytes{stream="kafka",topic="cold"} 1\.05`)
	expect(root, 200, verify, first, `"objects":1,.*"problems":\[\]}`)
	expect(root, 200, verify, `{"partition_id":0,"from":1}`, `"objects":0,`)
	expect(root, 404, verify, `{"partition_id":1}`, "partition_not_found")
	expect(root, 400, verify+"?deep=true", first, "unknown query parameter")
	expect(root, 400, "POST /tier/claim", `{"dry_run":true}`, "unknown field")
	expect(root, 400, "PUT "+tieredTopic, `{"name":"cold","options":{"remote.storage.enable":"false"}}`, "remote.log.delete.on.disable")
	expect(root, 400, "PUT "+tieredTopic, `{"reset":["remote.storage.enable"]}`, "remote.log.delete.on.disable")
	expect(root, 400, "PUT "+tieredTopic, `{"name":"cold","options":{"local.retention.ms":"2d","message_expiry":"1d"}}`, "must not exceed")
	expect(root, 200, "POST /tier/claim", "", `"removed_claims":0`)
	testwait.For(t, "the audit log", func() bool {
		events, _ := os.ReadFile(audit)
		return bytes.Contains(events, []byte("ClaimObjectStore"))
	})

	objects.SetFaults(simstore.Faults{Down: true})
	sealSegment()
	root.awaitText("GET /tier/topics", `"error":"partition 0: `)
	expect(root, 424, verify, first, `"object_store".*simulated`)
	expect(root, 200, "GET /metrics", "", `whippet_tiered_pending_bytes{stream="kafka",topic="cold"} 1\.05`)
	expect(root, 200, "GET "+tieredTopic+"/tier", "", "simulated")

	root.want(200, "POST /users", `{"username":"reader","password":"password","status":"active",`+
		`"permissions":{"global":{"read_streams":true}}}`)
	reader := root.login("reader", "password")
	expect(reader, 200, "GET "+tieredTopic+"/tier", "", `requires read_servers".*requires read_servers"`)
	bare, _ := root.createTenants()
	expect(bare, 200, "GET /tier/topics", "", `^\[\]`)
	if bytes.Contains(bare.want(200, "GET /metrics", "").body, []byte(`topic="cold"`)) {
		t.Error("a user without permissions sees the topic's metrics")
	}
}
