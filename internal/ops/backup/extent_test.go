package backup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// In both tests, a search with doubling steps would pass over the third of five parts.

func wantSaved(t *testing.T, c *client.Client, saved, missing uint64) {
	t.Helper()
	m, err := Create(t.Context(), c, inDirectory(t), small)
	if !errors.As(err, new(*IncompleteError)) || m.Messages != saved || m.Missing != missing {
		t.Errorf("want %d messages saved and %d missing: %v", saved, missing, err)
	}
}

func TestObjectBetweenLostOnesIsSaved(t *testing.T) {
	t.Parallel()
	objects := simstore.New()
	c := connect(t, whippettest.Start(t, whippettest.WithObjectStore(objects)))
	_, err := c.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{
		Partitions: 1, LocalRetentionBytes: 1, Options: wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(1 << 20)}},
	})
	must(t, err)
	for _, size := range []int{1 << 20, 1 << 20, 1 << 20, 1 << 20, 1, 1} {
		_, err := c.Send(t.Context(), "shop", "orders", wire.PartitionID(0), client.Message{Payload: make([]byte, size)})
		must(t, err)
	}
	testwait.For(t, "the offload", func() bool {
		topic, err := c.TieredTopic(t.Context(), "shop", "orders")
		return err == nil && topic.Partitions[0].LocalStart == 4
	})
	names := objects.Names("/data/")
	objects.Lose(names[0])
	objects.Corrupt(names[1], 5000)
	objects.Lose(names[3])
	wantSaved(t, c, 3, 3)
}

func TestBatchBetweenCorruptOnesIsSaved(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	c := connect(t, node)
	shop(t, c)
	send(t, c, "orders", 0, 5)
	must(t, c.Close())
	node.Stop()
	files, err := filepath.Glob(filepath.Join(node.Dir(), "streams/*/topics/*/partitions/*/*/*.log"))
	must(t, err)
	for _, file := range files {
		b, err := os.ReadFile(file)
		must(t, err)
		for _, batch := range []int{0, 1, 3} {
			b = bytes.ReplaceAll(b, fmt.Appendf(nil, "orders 0 %d 5", batch), []byte("orders 0 x 5"))
		}
		must(t, os.WriteFile(file, b, 0o600))
	}
	node.Restart()
	wantSaved(t, connect(t, node), 20, 30)
}
