package compat

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// Topics of the stream "orders" that the first release does not have.
const (
	compressedTopic = "compressed"
	journaledTopic  = "journaled"
)

// writeCompressed appends a batch for each codec of the Go client, and one that the server compresses.
func writeCompressed(t *testing.T, c *harness.Cluster, label string) {
	plain, _ := c.Client(t, 0)
	_, err := plain.EnsureTopic(bounded(t), "orders", compressedTopic, client.TopicConfig{ServerCompression: client.LZ4})
	must(t, err)
	zstd, _ := c.Client(t, 0, client.WithCompression(client.Zstd))
	lz4, _ := c.Client(t, 0, client.WithCompression(client.LZ4))
	payload := strings.Repeat(label+" ", 1000)
	for _, cl := range []*client.Client{zstd, lz4, plain} {
		send(t, cl, compressedTopic, 0, payload, "short")
	}
	topic, err := plain.Topic(bounded(t), "orders", compressedTopic)
	must(t, err)
	if topic.SizeBytes >= uint64(len(payload)) {
		t.Fatalf("the topic has %d bytes, so a batch was stored uncompressed", topic.SizeBytes)
	}
}

// writeJournaled makes a node create its journal, and then appends messages that are flushed only there.
func writeJournaled(t *testing.T, n *harness.Node, cl *client.Client) {
	const partitions = 64
	ctx := bounded(t)
	_, err := cl.EnsureTopic(ctx, "orders", journaledTopic, client.TopicConfig{Partitions: 2, Persisted: true})
	must(t, err)
	_, err = cl.EnsureTopic(ctx, "load", "small", client.TopicConfig{Partitions: partitions, Persisted: true})
	must(t, err)
	harness.Eventually(t, 3*harness.Patience, "the journal", func(ctx context.Context) error {
		var sends errgroup.Group
		for p := range uint32(partitions) {
			sends.Go(func() error {
				_, err := cl.Send(ctx, "load", "small", wire.PartitionID(p), client.Message{Payload: []byte("x")})
				return err
			})
		}
		must(t, sends.Wait())
		if found, err := journal.Read(vfs.OS(), n.Dir); err != nil || len(found.Records) == 0 {
			return harness.ErrNotYet
		}
		return nil
	})
	must(t, cl.DeleteStream(ctx, "load"))
	for i := range uint32(6) {
		send(t, cl, journaledTopic, i%2, fmt.Sprint("journaled-", i))
	}
}

// dropJournaledWrites cuts from a killed node's segments what its journal holds, as a power loss may. Only a replay restores that.
func dropJournaledWrites(t *testing.T, dir string) {
	found, err := journal.Read(vfs.OS(), dir)
	must(t, err)
	cut := map[string]bool{}
	for _, r := range found.Records { // oldest first
		if file := filepath.Join(dir, r.File); !cut[file] && exists(t, filepath.Join(dir, r.Guard)) {
			must(t, os.Truncate(file, r.Offset))
			cut[file] = true
		}
	}
	if len(cut) < 2 {
		t.Fatalf("the journal has writes to %d segments, want both of %s", len(cut), journaledTopic)
	}
}
