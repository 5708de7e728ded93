package backup

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// listHook calls a function before each listing.
type listHook struct {
	Store

	before func()
}

func (s listHook) List(ctx context.Context, dir string) (map[string]int64, error) {
	s.before()
	return s.Store.List(ctx, dir)
}

func TestStreamWithAQueueIsRenamedDuringTheBackup(t *testing.T) {
	t.Parallel()
	c, ctx := connect(t, whippettest.Start(t)), t.Context()
	_, err := c.EnsureTopic(ctx, "shop", "jobs", client.TopicConfig{Partitions: 1})
	must(t, err)
	_, err = c.Send(ctx, "shop", "jobs", wire.PartitionID(0), client.Message{Payload: []byte("x")})
	must(t, err)
	must(t, c.CreateQueue(ctx, "shop", "jobs", "q", client.QueueConfig{Configs: map[string]string{wire.QueueStart: "latest"}}))
	v := inDirectory(t)
	v.Store = listHook{v.Store, func() { must(t, c.UpdateStream(ctx, client.ID(0), "renamed")) }} // after the first export of the catalog
	m, err := Create(ctx, c, v, small)
	if must(t, err); len(m.Partitions[0].Offsets) != 1 || m.Partitions[0].Offsets[0].Offset != 1 {
		t.Errorf("the backup has the offsets %+v", m.Partitions[0].Offsets)
	}
}
