package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// oneFull is a cluster of which node 2 has a full disk, with messages of the topic s/t, which node 0 leads: sends go on, since the others
// are a majority. filler is a file that can be removed from the disk.
type oneFull struct {
	*harness.Cluster
	client  *client.Client
	checker *harness.Checker
	filler  string
}

func newOneFull(t *testing.T) *oneFull {
	t.Helper()
	disk := smallDisk(t)
	f := &oneFull{checker: harness.NewChecker(), filler: filepath.Join(disk, "filler")}
	fill(t, f.filler, 2*fillerSize)
	f.Cluster = harness.New(t, harness.Options{
		Nodes: 3, Data: map[int]string{2: filepath.Join(disk, "data")}, Heartbeat: harness.StableHeartbeat,
	})
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	stream, topic, own := wire.Name("s"), wire.Name("t"), wire.Name("own")
	for _, name := range []string{"t", "own"} {
		if err := f.Topic(ctx, "s", name, 1); err != nil {
			t.Fatal(err)
		}
	}
	f.MustPlace(t, stream, topic, 0)
	f.MustPlace(t, stream, own, 2)
	if err := f.TransferMetadata(ctx, 2); err != nil {
		t.Fatal(err)
	}
	f.client, _ = f.Client(t, 1)
	load := harness.Load{Stream: stream, Topic: topic, Partitions: []uint32{0}, Batch: batchSize, Size: valueSize}.Start(f.checker, f.client)
	for range 100 {
		load.MustFlow(t, oneSend, 8)
		if f.full() {
			break
		}
	}
	load.MustFlow(t, oneSend, 16)
	load.MustStop(t)
	if s := f.checker.Summarise(nil); s.Acknowledged != s.Sends {
		t.Errorf("%s\n%s", s, f.checker.Failures(5))
	}
	if !f.full() {
		t.Fatal("the small disk was never full")
	}
	return f
}

func (f *oneFull) full() bool {
	return strings.Contains(f.Node(2).Log(), "waiting for free disk space")
}

// TestFullNodeCatchesUp: when there is room again the node gets what it missed.
func TestFullNodeCatchesUp(t *testing.T) {
	f := newOneFull(t)
	if err := os.Remove(f.filler); err != nil {
		t.Fatal(err)
	}
	f.checker.MustVerify(t, f.Cluster, wire.Name("s"), wire.Name("t")) // on all three
}

// TestFullNodeIsEmptied: what the others took has left the room by which a full node is emptied, also when it leads the metadata. It signs
// clients in, makes and purges, and what was purged makes room on it, whoever led that.
func TestFullNodeIsEmptied(t *testing.T) {
	f := newOneFull(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	visitor, err := f.ConnectTo(ctx, 2)
	if err != nil {
		t.Fatalf("sign in: %v", err)
	}
	defer visitor.Close()
	for _, topic := range []string{"own", "t"} {
		if err := visitor.PurgeTopic(ctx, "s", topic); err != nil {
			t.Errorf("purge %s: %v", topic, err)
		}
	}
	harness.Eventually(t, time.Minute, "room on the full node", func(ctx context.Context) error {
		st, err := f.Node(2).Status(ctx)
		if err == nil && st.Conditions[2] != wire.NodeReady {
			err = fmt.Errorf("it says %q", st.Conditions[2])
		}
		return err
	})
	harness.Eventually(t, time.Minute, "a send that it takes", func(ctx context.Context) error {
		_, err := f.client.Send(ctx, "s", "own", wire.PartitionID(0), client.Message{Payload: make([]byte, valueSize)})
		return err
	})
}
