package backup

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// After the purge, the next offset to copy is inside a batch.
func TestPurgeAndRefillDuringTheCopyOfAPartition(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	fill := func(ctx context.Context, sizes ...int) (err error) {
		for _, n := range sizes {
			_, failure := c.Send(ctx, "shop", "short", wire.PartitionID(0), slices.Repeat([]client.Message{{Payload: []byte("x")}}, n)...)
			err = errors.Join(err, failure)
		}
		return err
	}
	_, err := c.EnsureTopic(t.Context(), "shop", "short", client.TopicConfig{Partitions: 1})
	must(t, errors.Join(err, fill(t.Context(), 1, 1, 1)))
	o, purged := small, false
	o.export = func(ctx context.Context, q wire.ExportMessages) (*client.Polled, error) {
		if q.MaxBytes = 1; q.Offset == 2 && !purged {
			purged = true
			if err := errors.Join(c.PurgeTopic(ctx, "shop", "short"), fill(ctx, 1, 4)); err != nil {
				return nil, err
			}
		}
		return c.ExportMessages(ctx, q)
	}
	m, err := Create(t.Context(), c, inDirectory(t), o)
	if must(t, err); m.Messages != 5 {
		t.Errorf("%d messages", m.Messages)
	}
}

func TestShortLivedTopicsCauseFewPasses(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	create := func(ctx context.Context, topic string) error {
		_, err := c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{Partitions: 1})
		return err
	}
	must(t, errors.Join(create(t.Context(), "orders"), create(t.Context(), "short")))
	send(t, c, "orders", 0, 1)
	copies, warnings := 0, 0
	o := Options{Warn: func(string) { warnings++ }}
	o.export = func(ctx context.Context, q wire.ExportMessages) (*client.Polled, error) {
		if q.Offset == 0 && q.MaxBytes == step {
			copies++
			_, err := c.Send(ctx, "shop", "orders", wire.PartitionID(0), client.Message{Payload: []byte("x")})
			if err = errors.Join(err, c.DeleteTopic(ctx, "shop", "short"), create(ctx, "short")); err != nil {
				return nil, err
			}
		}
		return c.ExportMessages(ctx, q)
	}
	_, err := Create(t.Context(), c, inDirectory(t), o)
	if must(t, err); copies != 3 || warnings != 1 {
		t.Errorf("the other topic was copied %d times, with %d warnings", copies, warnings)
	}
}
