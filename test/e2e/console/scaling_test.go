package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// A node joins, gets a replica and leaves while the console is open.
func TestScaling(t *testing.T) {
	if !harness.Slow() {
		t.Skip("set WHIPPET_SLOW=1 to run it")
	}
	b := launch(t)
	c := cluster(t, "cluster.auto_balance = false\ncluster.move_rate = \"1 MiB\"")
	ctx, conn, first := t.Context(), connect(t, c.Options()), c.Nodes()[0]
	p := b.open(t, "http://"+first.Addresses().HTTP+"/ui/", 1280, 900)
	_, err := conn.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 1, ReplicationFactor: 3})
	p.check(err)
	producer := conn.Producer("shop", "orders")
	for range 100 { // enough to keep a move running
		_, err = producer.Send(ctx, client.Message{Payload: make([]byte, 500_000)})
		p.check(err)
	}
	p.logIn(localnode.Username, localnode.Password)
	p.says("Healthy")

	binary, err := harness.Binary("")
	p.check(err)
	secret, err := os.ReadFile(filepath.Join(filepath.Dir(first.Data()), "peer.secret"))
	p.check(err)
	joined, err := localnode.Start(ctx, localnode.Config{
		Executable: binary, Dir: t.TempDir(), Name: "node-3", Address: "127.0.0.1:0", HTTP: "127.0.0.1:0",
		Settings: fmt.Sprintf("cluster.name = \"local\"\ncluster.address = \"127.0.0.1:0\"\ncluster.auth.shared_secret = %q\n"+
			"quic.enabled = false\nwebsocket.enabled = false\n", strings.TrimSpace(string(secret))),
		Flags: []string{"--join", first.Address(), "--name", "node-3", "--zone", "eu-1b"},
	})
	p.check(err)
	t.Cleanup(joined.Kill)
	p.says("node-3 joined the cluster.")
	p.says("eu-1b")

	p.click("orders")
	p.says("Produce record")
	p.click("Partitions")
	p.says("Replication factor 3.")
	p.click("Move a replica of partition 0")
	p.click("Move")
	p.says("node-3 adding")
	p.shot("partitions during a move")
	p.click("Overview")
	p.says("catch up")
	p.shot("overview during a move")
	p.click("Cancel")
	p.click("Cancel the move")
	p.says("Move canceled.")

	p.check(conn.RemoveNode(ctx, wire.RemoveNode{Name: "node-3"}))
	p.says("node-3 left the cluster.")
	p.click("orders")
	p.says("Produce record")
	p.click("Configuration")
	p.setConfig("replication_factor", "2")
	p.says("replication_factor saved.")
	p.shot("settings with a replication factor")
	if placement, err := conn.TopicPlacement(ctx, "shop", "orders"); err != nil || placement.ReplicationFactor != 2 {
		t.Errorf("after the change: %+v, %v", placement, err)
	}
}
