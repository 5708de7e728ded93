package http_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// withLoopbackProfile gives a node the mirror profile "local".
func withLoopbackProfile(t *testing.T) func(*server.Config) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "local.toml"), []byte(`hosts = ["127.0.0.1:*"]`), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(c *server.Config) { c.Mirror.ProfilesDir = dir }
}

const mirroredTopic = "/streams/kafka/topics/copied"

// createMirror starts a source with one record, waits until the mirror m has copied it, and returns the mirror's settings.
func (c *caller) createMirror() string {
	node := whippettest.Start(c.t)
	source := visit(c.t, node.URL()).login(whippettest.Username, whippettest.Password)
	source.do("POST /kafka/topics", `{"name":"copied"}`)
	source.want(201, "POST "+mirroredTopic+"/messages", produce(0, "eA=="))
	settings := `{"name":"m","profile":"local","bootstrap":["` + node.KafkaAddr() + `"],"topics":".*"}`
	c.want(204, "POST /mirrors", settings)
	testwait.For(c.t, "the copy", func() bool { return bytes.Contains(c.want(200, "GET /mirrors/m", "").body, []byte(`"end_offset":1,`)) })
	return settings
}

// useMirror makes the series of mirrors exist.
func useMirror(t *testing.T) func(*whippettest.Server) {
	return func(srv *whippettest.Server) {
		root := visit(t, srv.URL()).login(whippettest.Username, whippettest.Password)
		root.createMirror()
		testwait.For(t, "the first copy of the group offsets", func() bool {
			return bytes.Contains(root.want(200, "GET /metrics", "").body, []byte("whippet_mirror_offset_sync_age_seconds{"))
		})
	}
}

func TestMirrorRoutes(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit.log")
	root := start(t, withLoopbackProfile(t), func(c *server.Config) { c.Audit.File = audit }).login(whippettest.Username, whippettest.Password)
	settings := root.createMirror()
	with := func(field string) string { return strings.TrimSuffix(settings, "}") + "," + field + "}" }
	bare, _ := root.createTenants()
	root.want(200, "POST /users", `{"username":"operator","password":"password","status":"active",`+
		`"permissions":{"global":{"manage_servers":true,"manage_streams":true}}}`)
	operator := root.login("operator", "password")
	if bytes.Contains(bare.want(200, "GET /metrics", "").body, []byte("whippet_mirror_")) {
		t.Error("a user without read_servers sees the metrics of mirrors")
	}
	for _, step := range []struct {
		user                *caller
		status              int
		request, body, want string
	}{
		{operator, 200, "GET /metrics", "", `whippet_mirror_stopped{mirror="m",topic="copied"} 0`},
		{root, 200, "GET /kafka/topics/copied", "", `"mirror":{"name":"m","state":"mirroring"}`},
		{root, 200, "GET /activity/streams", "", `"mirror":{"name":"m","state":"mirroring"}`},
		{root, 200, "POST /mirrors/m/verify", `{"topic":"copied","partition_id":0}`, `"next":1,"end":1,"records":1`},
		{root, 409, "POST " + mirroredTopic + "/messages", produce(0, "eA=="), "mirror"},
		{root, 409, "POST /mirrors", settings, "already exists"},
		{root, 409, "DELETE /mirrors/m", "", "not promoted"},
		{root, 404, "GET /mirrors/none", "", "mirror_not_found"},
		{root, 424, "PUT /mirrors/m", strings.Replace(settings, "local", "none", 1), "none.toml"},
		{root, 422, "PUT /mirrors/other", settings, "cannot be renamed"},
		{root, 400, "PUT /mirrors/m", with(`"groups":"("`), "missing closing )"},
		// None of these may fail over all topics.
		{root, 400, "POST /mirrors/m/failover", `{"topic":"other"}`, "unknown field"},
		{root, 400, "POST /mirrors/m/failover?topics=other", "", "unknown query parameter"},
		{root, 422, "POST /mirrors/m/failover", `{"topics":[]}`, "must not be empty"},
		{root, 400, "POST /mirrors/m/failover", `{"deny_writes":true}`, "only promote"},
		{root, 400, "POST /mirrors/m/failover", `{"force":true}`, "only promote"},
		{root, 400, "POST /mirrors/m/failover", `{"accept_gaps":true}`, "only resume"},
		{root, 400, "POST /mirrors/m/pause", `{"topics":["copied"]}`, "whole mirror"},
		{operator, 204, "POST /mirrors/m/pause", "", ""},
		{operator, 409, "POST /mirrors/m/promote", "", "paused"},
		{operator, 403, "PUT /mirrors/m", with(`"acls":true`), ""},
		{root, 204, "PUT /mirrors/m", with(`"acls":true,"configs":{"retention.ms":"1h"}`), ""},
		{operator, 200, "GET /mirrors", "", `"groups":".*","exclude_groups":"","configs":{"retention.ms":"3600000"}`},
		{operator, 403, "PUT /mirrors/m", settings, ""},
		{operator, 403, "POST /mirrors/m/resume", "", ""},
		{root, 204, "POST /mirrors/m/resume", "", ""},
		{root, 200, "POST /mirrors/m/failover", `{"topics":["copied"]}`, `"state":"promoted"`},
		{root, 200, "POST /mirrors/m/promote", "", `"state":"promoted"`},
		{root, 204, "DELETE /mirrors/m", "", ""},
	} {
		if got := step.user.want(step.status, step.request, step.body).body; !bytes.Contains(got, []byte(step.want)) {
			t.Errorf("%s %s: %.500s lacks %s", step.request, step.body, got, step.want)
		}
	}
	var events []byte
	testwait.For(t, "the audit log", func() bool {
		events, _ = os.ReadFile(audit)
		return bytes.Contains(events, []byte("DeleteMirror"))
	})
	for _, verb := range []string{"Create", "Pause", "Update", "Resume", "FailOver", "Promote", "Delete"} {
		if n := bytes.Count(events, []byte(`"`+verb+`Mirror"`)); n != 1 {
			t.Errorf("%sMirror was audited %d times", verb, n)
		}
	}
}
