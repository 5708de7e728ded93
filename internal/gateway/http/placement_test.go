package http_test

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

func TestPlacementOfAStandaloneNode(t *testing.T) {
	t.Parallel()
	root := visit(t, whippettest.Start(t).URL()).login(whippettest.Username, whippettest.Password)
	root.want(200, "POST /streams", `{"name":"s"}`)
	root.want(200, "POST /streams/s/topics", `{"name":"t","partitions_count":2}`)
	const move = " /streams/s/topics/t/partitions/1/move"
	for _, c := range []struct {
		status              int
		request, body, want string
	}{
		{200, "GET /cluster/placement", "", `"state":"active","reachable":true,"replicas":2,"obstacle":""}],"moves":[],"under_replicated":0}`},
		{200, "GET /streams/s/topics/t/placement", "", `{"replication_factor":1,"partitions":[{"id":0,"replicas":["iggy-node"],"adding":[],`},
		{404, "GET /streams/s/topics/nope/placement", "", "not_found"},
		{409, "PUT" + move, `{"from":"iggy-node","to":"other"}`, `"code":"placement_refused"`},
		{422, "PUT" + move, `{"from":"iggy-node"}`, "missing field `to`"},
		{409, "DELETE" + move, "", `"code":"placement_refused"`},
		{404, "DELETE /streams/s/topics/t/partitions/2/move", "", "partition_not_found"},
		{409, "PUT /cluster/nodes/iggy-node/removal", "{}", `"code":"placement_refused"`},
		{409, "DELETE /cluster/nodes/iggy-node/removal", "", `"code":"placement_refused"`},
	} {
		if got := string(root.want(c.status, c.request, c.body).body); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s in it", c.request, got, c.want)
		}
	}
}
