package http_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// walkPages returns a field of the items of all pages, with "|" between the pages.
func (c *caller) walkPages(request, field string) string {
	c.t.Helper()
	var pages []string
	for cursor := ""; ; {
		var page struct {
			Items []map[string]any
			Next  string
		}
		if err := json.Unmarshal(c.want(200, request+cursor, "").body, &page); err != nil {
			c.t.Fatalf("%s: %v", request, err)
		}
		pages = append(pages, joinField(page.Items, field))
		if page.Next == "" {
			return strings.Join(pages, "|")
		}
		cursor = "&cursor=" + page.Next
	}
}

// wholeList returns a field of the elements of an array.
func (c *caller) wholeList(request, field string) string {
	c.t.Helper()
	var items []map[string]any
	if err := json.Unmarshal(c.want(200, request, "").body, &items); err != nil {
		c.t.Fatalf("%s: %v", request, err)
	}
	return joinField(items, field)
}

func joinField(items []map[string]any, field string) string {
	var values []string
	for _, item := range items {
		values = append(values, fmt.Sprint(item[field]))
	}
	return strings.Join(values, " ")
}

// createLists creates the streams s, b and c. The first has the topics t (3 partitions), u and v, and t has the groups g and h.
func (c *caller) createLists() {
	c.t.Helper()
	for _, name := range []string{"s", "b", "c"} {
		c.want(200, "POST /streams", `{"name":"`+name+`"}`)
	}
	c.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":3}`)
	c.want(200, "POST /streams/s/topics", `{"name":"u","partitions_count":1}`)
	c.want(200, "POST /streams/s/topics", `{"name":"v","partitions_count":1}`)
	c.want(200, "POST /streams/s/topics/t/consumer-groups", `{"name":"g"}`)
	c.want(200, "POST /streams/s/topics/t/consumer-groups", `{"name":"h"}`)
}

func TestPagesOfLists(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.createLists()
	root.createTenants()
	root.want(204, "DELETE /streams/b", "")
	root.want(200, "POST /streams", `{"name":"new"}`) // gets the id of b
	for _, tt := range []struct{ request, field, want string }{
		{"/streams?limit=2", "name", "s new|c"},
		{"/streams?limit=3&consistency=linearizable", "name", "s new c"},
		{"/streams?limit=2&order=created", "name", "s c|new"},
		{"/streams?limit=1&order=created&descending=true", "name", "new|c|s"},
		{"/streams?limit=1&name=ew", "name", "new"},
		{"/streams?limit=1&name=S", "name", ""},
		{"/streams/s/topics?limit=2&descending=true", "name", "v u|t"},
		{"/streams/none/topics?limit=2", "name", ""},
		{"/streams/s/topics/t/consumer-groups?limit=1&order=created", "name", "g|h"},
		{"/streams/s/topics/t/partitions?limit=2&descending=true", "id", "2 1|0"},
		{"/users?limit=2&include=pin", "username", "iggy bare|mighty"},
	} {
		if got := root.walkPages("GET "+tt.request, tt.field); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.request, got, tt.want)
		}
	}
	if got := root.wholeList("GET /streams?order=created&descending=true", "name"); got != "new c s" {
		t.Errorf("without a limit: %q", got)
	}
	for _, path := range []string{"/streams", "/streams/s/topics", "/streams/s/topics/t/consumer-groups", "/users"} {
		root.want(200, "GET "+path+"?limit=1000", "").is(`{"items":` + string(root.want(200, "GET "+path, "").body) + `}`)
	}
	partition := root.want(200, "GET /streams/s/topics/t/partitions?limit=1&cursor=pg1_AQAAAAAAAAAA", "").at("items", 0).(map[string]any)
	whole := root.want(200, "GET /streams/s/topics/t", "").at("partitions", 1).(map[string]any)
	for _, field := range []string{"id", "created_at", "members", "in_sync_members"} {
		if !same(partition[field], whole[field]) {
			t.Errorf("%s of partition 1 is %v in a page, and %v in its topic", field, partition[field], whole[field])
		}
	}
	root.want(404, "GET /streams/none/topics?cursor=pg1_AQAAAAAAAAAA", "")
	root.want(404, "GET /streams/s/topics/none/partitions?limit=1", "")
}

func TestInvalidPageParameters(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.createLists()
	for query, want := range map[string]string{
		"limit=0":                               "between 1 and 1000",
		"limit=1001":                            "between 1 and 1000",
		"limit=-1":                              "integer",
		"limit=1&limit=2":                       "repeated",
		"limit=1&offset=2":                      `"offset" is unknown`,
		"order=name":                            "id or created",
		"descending=down":                       "true or false",
		"name=":                                 "1 to 255 bytes",
		"name=%ff":                              "UTF-8",
		"cursor=":                               "malformed",
		"cursor=pg1_AgEAAAAAAAAAAgAAAAAAAAA":    "another order",
		"cursor=pg1_AQAAAAAAAAAA&order=created": "another order",
	} {
		root.want(400, "GET /streams?"+query, "").expectParts(t, want)
	}
	root.want(400, "GET /streams/s/topics/t/partitions?name=0", "").expectParts(t, "no name")
}

// A list and its pages show exactly what the user could request by name.
func TestListsShowWhatTheUserMayRead(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.createLists()
	user, _ := root.createTenants()
	for _, tt := range []struct {
		permissions     string
		acls            []string
		streams, topics string
	}{
		{`{}`, nil, "", ""},
		{`{"1":{"read_stream":true},"2":{"manage_stream":true}}`, nil, "b c", ""},
		{`{"0":{"read_stream":true}}`, nil, "s", "t u v"},
		{`{"0":{"read_topics":true},"1":{"poll_messages":true}}`, nil, "", "t u v"},
		{`{"0":{"topics":{"0":{"send_messages":true},"1":{"read_topic":true}}}}`, nil, "", "u"},
		{`{"0":{"read_stream":true}}`, []string{aclOf("topic describe s.v", "deny", "*")}, "s", "t u"},
		{`{"2":{"read_stream":true}}`, []string{aclOf("topic describe s.v", "allow", "*")}, "s c", "v"},
	} {
		root.want(204, "PUT /users/bare/permissions", `{"permissions":{"global":{},"streams":`+tt.permissions+`}}`)
		root.setACLs(tt.acls...)
		for _, list := range []struct{ request, all, want string }{
			{"GET /streams", "s b c", tt.streams}, {"GET /streams/s/topics", "t u v", tt.topics},
		} {
			if got := user.walkPages(list.request+"?limit=1", "name"); got != strings.ReplaceAll(list.want, " ", "|") {
				t.Errorf("%s, %v: the pages of %s are %q, want %q", tt.permissions, tt.acls, list.request, got, list.want)
			}
			if list.want == "" {
				user.want(403, list.request, "")
			} else if got := user.wholeList(list.request, "name"); got != list.want {
				t.Errorf("%s, %v: %s is %q, want %q", tt.permissions, tt.acls, list.request, got, list.want)
			}
			for name := range strings.FieldsSeq(list.all) {
				if a := user.do(list.request+"/"+name, ""); (a.status == 200) != slices.Contains(strings.Fields(list.want), name) {
					t.Errorf("%s, %v: %s/%s has status %d", tt.permissions, tt.acls, list.request, name, a.status)
				}
			}
		}
	}
	if got := user.walkPages("GET /streams?limit=1", "topics_count"); got != "1|0" {
		t.Errorf("the streams count %s topics, want only the visible one", got)
	}
	for _, path := range []string{"/users", "/streams/s/topics/t/partitions", "/streams/s/topics/t/consumer-groups"} {
		user.want(403, "GET "+path+"?limit=1", "")
	}
}
