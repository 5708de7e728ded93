package backup

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestRepeatedRestoreUndoesNoChangeOfTopics(t *testing.T) {
	if testing.Short() {
		t.Skip("other tests run the same goroutines with less data")
	}
	t.Parallel()
	from := connect(t, whippettest.Start(t))
	shop(t, from)
	send(t, from, "orders", 0, 1)
	v := inDirectory(t)
	m := create(t, from, v)
	ctx := t.Context()
	expiry := wire.Options{{Key: wire.OptMessageExpiry, Value: wire.Uint64Value(uint64(time.Hour.Microseconds()))}}
	for want, change := range map[string]func(*client.Client) error{
		"stream empty was deleted":                func(c *client.Client) error { return c.DeleteStream(ctx, "empty") },
		"topic orders of stream shop was deleted": func(c *client.Client) error { return c.DeleteTopic(ctx, "shop", "orders") },
		"topic bills of stream shop was deleted":  func(c *client.Client) error { return c.DeleteTopic(ctx, "shop", "bills") },
		"topic bills of stream shop has different options": func(c *client.Client) error {
			return c.UpdateTopic(ctx, "shop", "bills", "bills", expiry)
		},
	} {
		to := connect(t, whippettest.Start(t))
		must(t, Restore(t.Context(), to, v, m))
		must(t, change(to))
		wantError(t, Restore(t.Context(), to, v, m), want)
	}
}

func TestRestoreResumesWhileCreatingTopics(t *testing.T) {
	t.Parallel()
	from := connect(t, whippettest.Start(t))
	shop(t, from)
	v := inDirectory(t)
	m := create(t, from, v)
	limited := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Metadata.MaxPartitions = 2 }))
	for range 2 { // the second run finds the first topic without the second
		wantError(t, Restore(t.Context(), connect(t, limited), v, m), "raise metadata.partitions_max")
	}
}
