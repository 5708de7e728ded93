package kafka_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// A log that starts inside a batch is restored without its deleted records, also from an incremental backup.
func TestDeletedRecordsAreNotRestored(t *testing.T) {
	n := start(t)
	c, admin, source := n.dial(), n.admin(), n.iggy()
	vault := &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
	fill := func(topic string) {
		c.mustCreate(topic, 1)
		c.produce(topic, batch(nil, "0", "1", "2"))
		c.produce(topic, batch(nil, "3", "4"))
	}
	fill("incremental")
	must(backup.Create(n.ctx, source, vault, backup.Options{}))
	fill("full")
	fill("emptied")
	c.mustCreate("iggy", 1)
	must(source.Send(n.ctx, "kafka", "iggy", wire.PartitionID(0), slices.Repeat([]client.Message{{Payload: []byte("m")}}, 5)...))
	starts := map[string]int64{"incremental": 2, "full": 2, "emptied": 5, "iggy": 3}
	for topic, start := range starts {
		must(n.deleteRecords(admin, topic, start))
	}
	manifest := must(backup.Create(n.ctx, source, vault, backup.Options{}))

	target := node{whippettest.Start(t), t, n.ctx}
	c = target.dial()
	c.metadata() // the cluster version has been raised
	must(0, backup.Restore(n.ctx, target.iggy(), vault, manifest))
	c.awaitLeaders() // a restore need not write to an empty partition, which may still be starting
	for topic, want := range starts {
		if start, end := c.listOffset(topic, -2), c.listOffset(topic, -1); start != want || end != 5 {
			t.Errorf("%s has the offsets %d to %d", topic, start, end)
		}
		wantCode(t, topic, c.fetch(fetchRequest(topic, 1000, want-1))[0].ErrorCode, kerr.OffsetOutOfRange)
	}
	if first := target.consume("full", 3)[0]; first.Offset != 2 || string(first.Value) != "2" {
		t.Errorf("a consumer starts with %q at %d", first.Value, first.Offset)
	}
}
