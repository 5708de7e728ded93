package http_test

import (
	"fmt"
	"strings"
	"testing"
)

func (a reply) expectParts(t *testing.T, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(string(a.body), part) {
			t.Errorf("%s lacks %s", a.body, part)
		}
	}
}

func TestACLRoutes(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	reader := func(user string) string {
		return fmt.Sprintf(`{"resource_type":"topic","name":"t","principal":"User:%s","operation":"read","permission":"allow"}`, user)
	}
	three := `"acls":[` + reader("a") + "," + reader("Bob") + "," + reader("c") + "," + reader("c") + "]"
	root.want(200, "POST /acls", `{"dry_run":true,`+three+"}").expectParts(t, `{"created":3}`)
	root.want(400, "POST /acls", `{"acls":[`+reader("a")+`,{"resource_type":"topic"}]}`).expectParts(t, "ACL 2: ")
	root.want(400, "POST /acls", `{"acls":[`+strings.Replace(reader("a"), `"name"`, `"hosts":"::1","name"`, 1)+"]}").expectParts(t, "hosts")
	byHostName := `"acls":[` + strings.Replace(reader("a"), `"name"`, `"host":"db","name"`, 1) + "]}"
	root.want(400, "POST /acls", "{"+byHostName).expectParts(t, "is not an IP address")
	root.want(200, "POST /acls", `{"lenient":true,"dry_run":true,`+byHostName)
	root.want(200, "GET /acls", "").expectParts(t, `{"total":0,"next":null,"acls":[]}`)

	root.want(200, "POST /acls", "{"+three+"}").expectParts(t, `{"created":3}`)
	root.want(200, "GET /acls?search=bOB", "").expectParts(t, `"total":1,`,
		`{"resource_type":"TOPIC","pattern_type":"LITERAL","name":"t","principal":"User:Bob","host":"*","operation":"READ","permission":"ALLOW"}`)
	root.want(200, "GET /acls/check?user=a&operation=describe&resource_type=topic&name=t", "").expectParts(t, `"allowed":true`, `"READ"`)
	root.want(200, "GET /acls/check?user=a&operation=alter&resource_type=cluster", "").expectParts(t, `"allowed":false`, `"acl":null`)

	// Deleting the last ACL of a page does not shift the next page.
	next := root.want(200, "GET /acls?limit=1", "").at("next").(string)
	root.want(200, "DELETE /acls?principal=User:Bob", "").expectParts(t, `{"deleted":1}`)
	root.want(200, "GET /acls?limit=1&after="+next, "").expectParts(t, `"total":2,`, `"User:a"`)
	for _, request := range []string{
		"GET /acls?after=x", "GET /acls?limit=0", "GET /acls?operation=fly", "GET /acls?search=%ff", "DELETE /acls", "DELETE /acls?name=",
		"DELETE /acls?all=True&name=t", "DELETE /acls?all=maybe&name=t",
		"DELETE /acls?name=t&user=a", "DELETE /acls?all=true&name=t", "DELETE /acls?operation=any", "GET /acls/check?user=a",
		"GET /acls/check?user=a&operation=alter&resource_type=cluster&member_of=",
		"GET /acls/check?user=a&operation=read&resource_type=topic", "GET /acls/check?user=a&operation=alter&resource_type=cluster&host=db",
	} {
		root.want(400, request, "")
	}
	root.want(200, "DELETE /acls?all=true", "").expectParts(t, `{"deleted":2}`)
}

func TestQuotaRoutes(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	const alice = `{"entity":[{"type":"user","name":"alice"},{"type":"client-id","default":true}],`
	root.want(200, "PUT /quotas", alice+`"set":{"producer_byte_rate":"1 MiB","request_percentage":2.5}}`)
	root.want(200, "PUT /quotas", `{"entity":[{"type":"ip","name":"::ffff:192.0.2.1"}],"set":{"connections_max":3}}`)
	root.want(200, "PUT /quotas", alice+`"delete":["producer_byte_rate"],"dry_run":true}`)
	root.want(400, "PUT /quotas", alice+`"set":{"consumer_byte_rate":1,"request_percentage":-1}}`).expectParts(t, "positive")
	root.want(400, "PUT /quotas", alice+`"set":{"speed":1}}`).expectParts(t, "unknown quota")
	root.want(400, "PUT /quotas", alice+`"set":{"producer_byte_rate":"fast"}}`).expectParts(t, "not a size")
	root.want(422, "PUT /quotas", alice+`"set":{}}`)
	root.want(422, "PUT /quotas", `{"entity":[{"type":"user"}],"set":{"connections_max":1}}`)
	root.want(200, "GET /quotas?user=alice", "").expectParts(t, alice+`"values":{"producer_byte_rate":1048576,"request_percentage":2.5}}]`)
	next := root.want(200, "GET /quotas?limit=1", "").at("next").(string)
	root.want(200, "GET /quotas?after="+next, "").expectParts(t, `"total":2,"next":null,"quotas":[{"entity":[{"type":"ip","name":"192.0.2.1"}]`)
	root.want(200, "PUT /quotas", alice+`"delete":["producer_byte_rate","request_percentage"]}`)
	root.want(200, "GET /quotas?search=ALI", "").expectParts(t, `"quotas":[]`)
}
