package clustercmd

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestCheckNodesReady(t *testing.T) {
	err := checkNodesReady([]nodeStateView{
		{Name: "a", Reachable: true, Condition: new(wire.NodeReady)}, {Name: "b"}, {Name: "c", Reachable: true},
		{Name: "d", Reachable: true, Condition: new("2 lagging")},
	})
	if want := "b is unreachable; c did not report its status; d: 2 lagging"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestWaitAdvice(t *testing.T) {
	if got := waitAdvice([]nodeStateView{{Name: "a", Reachable: true}, {Name: "b"}}); !strings.Contains(got, "remove-node b --dead") {
		t.Errorf("got %q", got)
	}
}

func TestClusterWaitWithoutStatus(t *testing.T) {
	t.Parallel()
	conn, err := client.Connect(t.Context(), whippettest.Start(t).ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close() // every request fails
	err = new(clusterWaitCmd).Run(&core.Invocation{Ctx: t.Context(), Conn: conn, Out: &output.Printer{Quiet: true}})
	if err == nil || !strings.Contains(err.Error(), "the cluster is not ready") {
		t.Errorf("got %v", err)
	}
}
