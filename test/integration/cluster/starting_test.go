package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A send waits for its own partition, and not for the others of its topic or stream, of which a restart has thousands to open.
func TestSendWhileOthersStart(t *testing.T) {
	t.Parallel()
	goOn := make(chan struct{})
	defer close(goOn)
	s := fleet.Start(t, nil, fleet.WithFS(vfs.NewFaulty(fleet.ModestDisk{FS: vfs.OS()}, func(op vfs.Op) error {
		if op.Kind == vfs.OpList && strings.Contains(op.Name, "/partitions/0-") {
			<-goOn
		}
		return nil
	})))
	r := fleet.Login(t, s)
	r.Must(&wire.CreateStream{Name: "s"}, nil)
	r.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 2}, nil)

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := client.Connect(ctx, "iggy://iggy:iggy@"+s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Send(ctx, "s", "t", wire.PartitionID(1), client.Message{Payload: []byte("a")}); err != nil {
		t.Error(err)
	}
}
