package backup

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// A partition that has lost a marker reads as if it ended at that transaction, until it has ended again.
func TestPartitionEndsEarlyAfterTheWait(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 3)
	gap := record.AppendGap(nil, record.Position{Offset: 30, Timestamp: 1}, 1) // stands for the marker
	_, err := c.RestoreMessages(t.Context(), wire.RestoreMessages{StreamID: 1, Records: gap})
	must(t, err)
	createWith := func(hidden func(read int) bool) (*Manifest, error) {
		o, reads := small, 0
		o.export = func(ctx context.Context, q wire.ExportMessages) (*client.Polled, error) {
			if q.TopicID == 0 && q.PartitionID == 0 {
				if reads++; hidden(reads) {
					q.PartitionID = 1 // which is empty
				}
			}
			return c.ExportMessages(ctx, q)
		}
		return Create(t.Context(), c, inDirectory(t), o)
	}
	for name, nth := range map[string]int{"before the copy": 1, "during the copy": 2} {
		if m, err := createWith(func(read int) bool { return read == nth }); err != nil || m.Messages != 30 {
			t.Errorf("%s: %+v: %v", name, m, err)
		}
	}
	const want = "partition 0 of topic orders of stream shop ended at offset 31"
	if _, err := createWith(func(int) bool { return true }); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("in every pass: %v", err)
	}
}

func TestClusterIsReplacedDuringABackup(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	c, v := connect(t, s), inDirectory(t)
	_, err := c.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{Partitions: 1})
	must(t, err)
	send(t, c, "orders", 0, 1)
	copying, replaced, done := make(chan struct{}, 1), make(chan struct{}), make(chan error, 1)
	o := small
	o.export = func(ctx context.Context, q wire.ExportMessages) (*client.Polled, error) {
		select {
		case copying <- struct{}{}:
		default:
		}
		select {
		case <-replaced:
		case <-ctx.Done():
		}
		return c.ExportMessages(ctx, q)
	}
	go func() {
		_, err := Create(t.Context(), c, v, o)
		done <- err
	}()
	select {
	case <-copying:
	case err := <-done:
		t.Fatalf("the backup has read no messages: %v", err)
	}
	s.Stop()
	must(t, os.RemoveAll(s.Dir()))
	s.Restart()
	close(replaced)
	if err := <-done; !errors.Is(err, errOtherCluster) {
		t.Errorf("the backup returned %v", err)
	}
	if list, err := v.List(t.Context()); err != nil || len(list) > 0 {
		t.Errorf("the location has %+v: %v", list, err)
	}
}
