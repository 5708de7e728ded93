package backup

import (
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestRestoredTopicKeepsServerCompression(t *testing.T) {
	t.Parallel()
	from, to := connect(t, whippettest.Start(t)), connect(t, whippettest.Start(t))
	_, err := from.EnsureTopic(t.Context(), "shop", "t", client.TopicConfig{ServerCompression: client.Zstd})
	must(t, err)
	send := func(c *client.Client) {
		_, err := c.Send(t.Context(), "shop", "t", wire.PartitionID(0), client.Message{Payload: []byte(strings.Repeat("x", 100_000))})
		must(t, err)
	}
	send(from)
	v := inDirectory(t)
	m := create(t, from, v)
	must(t, Restore(t.Context(), to, v, m))
	if !slices.Equal(poll(t, to, "t", 0), poll(t, from, "t", 0)) {
		t.Error("the restored messages differ")
	}
	send(to)
	topic, err := to.Topic(t.Context(), "shop", "t")
	if must(t, err); topic.MessagesCount != 2 || topic.SizeBytes > 10_000 {
		t.Errorf("%d messages take %d bytes", topic.MessagesCount, topic.SizeBytes)
	}
}
