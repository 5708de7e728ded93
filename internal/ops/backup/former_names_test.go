package backup_test

import (
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/whippettest"
)

func TestFormerKafkaNamesAreRestored(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	start := func() *client.Client {
		c, err := client.Connect(t.Context(), whippettest.Start(t).ConnectionString())
		check(err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	source, target, vault := start(), start(), &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
	_, err := source.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{})
	check(err)
	check(source.UpdateStream(t.Context(), "shop", "store"))
	manifest, err := backup.Create(t.Context(), source, vault, backup.Options{})
	check(err)
	check(backup.Restore(t.Context(), target, vault, manifest))
	exported, err := target.ExportCatalog(t.Context())
	check(err)
	cat, err := metadata.ReadBackup(exported)
	check(err)
	if topic := cat.RenamedKafkaTopic("shop.orders"); topic == nil || topic.Kafka.Name != "store.orders" {
		t.Errorf("the former name belongs to %+v", topic)
	}
}
