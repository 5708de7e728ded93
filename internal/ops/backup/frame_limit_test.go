package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

const smallFrame = 64 << 10

func withFrameLimit(t *testing.T) *client.Client {
	t.Helper()
	return connect(t, whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Bus.MaxMessage = smallFrame })))
}

// The two batches together are one byte too long for a request, and the offsets do not fit into one either.
func TestRestoreStaysWithinTheFrameLimit(t *testing.T) {
	t.Parallel()
	const payloads = smallFrame + 1 - wire.HeaderSize - 16 - 2*(wire.BatchHeaderSize+wire.MessageHeaderSize)
	from, to, v := withFrameLimit(t), withFrameLimit(t), inDirectory(t)
	_, err := from.EnsureTopic(t.Context(), "shop", "t", client.TopicConfig{})
	must(t, err)
	for _, size := range []int{payloads / 2, payloads - payloads/2} {
		_, err = from.Send(t.Context(), "shop", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, size)})
		must(t, err)
	}
	m := create(t, from, v)
	const consumers = 250
	for i := range uint32(consumers) {
		o := wire.RestoredOffset{Kind: wire.ConsumerSingle, ID: i, Offset: 1, Name: fmt.Sprintf("%0255d", i)}
		m.Partitions[0].Offsets = append(m.Partitions[0].Offsets, o)
	}
	must(t, Restore(t.Context(), to, v, m))
	if got := poll(t, to, "t", 0); !slices.Equal(got, poll(t, from, "t", 0)) {
		t.Errorf("the %d restored messages differ", len(got))
	}
	if lags, err := to.Lags(t.Context(), "shop", "t"); err != nil || len(lags) != consumers {
		t.Errorf("%d consumers were restored: %v", len(lags), err)
	}
}

// A server closes the connection on such a request, which the client would repeat until its timeout.
func TestBatchAboveTheFrameLimitNamesTheSetting(t *testing.T) {
	t.Parallel()
	from, v := connect(t, whippettest.Start(t)), inDirectory(t)
	_, err := from.EnsureTopic(t.Context(), "shop", "t", client.TopicConfig{})
	must(t, err)
	_, err = from.Send(t.Context(), "shop", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, 100_000)})
	must(t, err)
	err = Restore(t.Context(), withFrameLimit(t), v, create(t, from, v))
	if err == nil || !strings.Contains(err.Error(), "raise message_bus.max_message_size to at least 100576") {
		t.Error(err)
	}
}

func TestTopicAboveTheFrameLimitNamesTheSetting(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	_, err := c.EnsureTopic(t.Context(), "shop", "t", client.TopicConfig{})
	must(t, err)
	cat, _, err := export(t.Context(), c)
	must(t, err)
	// A real limit takes thousands of partitions.
	r := restoring{client: c, m: new(Manifest), partitions: map[place]*Partition{{}: {}}, maxBytes: 50}
	err = r.topics(t.Context(), cat, (*metadata.Topic).Unlimited)
	if err == nil || !strings.Contains(err.Error(), "raise message_bus.max_message_size") {
		t.Error(err)
	}
}
