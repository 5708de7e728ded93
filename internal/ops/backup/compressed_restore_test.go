package backup

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// The server decompresses every batch of a request before it replies.
func TestRestoreRequestsAreLimitedByPlainLength(t *testing.T) {
	t.Parallel()
	plain, err := wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, step/3)}})
	must(t, err)
	var records []byte
	for offset := range uint64(5) {
		wire.Batch(plain).Stamp(0, offset, 1)
		records, _ = compressed.Compress(records, plain, compressed.LZ4)
	}
	if _, _, end, err := cut(records, 1, step); err != nil || end != 3 {
		t.Errorf("the request ends before offset %d, want 3: %v", end, err)
	}
}

func TestRestoreIntoALowerLimitNamesTheSetting(t *testing.T) {
	t.Parallel()
	from, v := connect(t, whippettest.Start(t)), inDirectory(t)
	_, err := from.EnsureTopic(t.Context(), "shop", "t", client.TopicConfig{ServerCompression: client.LZ4})
	must(t, err)
	_, err = from.Send(t.Context(), "shop", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, 100_000)})
	must(t, err)
	to := connect(t, whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 })))
	err = Restore(t.Context(), to, v, create(t, from, v))
	if err == nil || !strings.Contains(err.Error(), "100304 bytes when uncompressed; raise message_bus.max_message_size") {
		t.Error(err)
	}
}
