package kafka

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The sink's task reports its data files on a control topic, in a transaction with the offsets of their records.
// It does not load on Connect 4.4.0, which has moved the class AppInfoParser.
func TestIceberg(t *testing.T) {
	c := startWhippet(t, 3)
	c.createTopic(t, "events", partitions)
	c.createTopic(t, "control-iceberg", 1)
	plugins, warehouse := t.TempDir(), t.TempDir()
	check(t, os.Symlink(installed(t, "iceberg"), filepath.Join(plugins, "iceberg")))
	scan := ownJava(t, "iceberg", "IcebergScan", filepath.Join(warehouse, "shop", "events"))
	w := c.startWorker(t, "iceberg-worker", "worker", "plugin.path="+plugins,
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false")
	w.createConnector(t, "lake", map[string]string{
		"connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "topics": "events", "iceberg.tables": "shop.events",
		"iceberg.catalog.type": "hadoop", "iceberg.catalog.warehouse": "file://" + warehouse, "iceberg.tables.auto-create-enabled": "true",
		"iceberg.control.commit.interval-ms": "2000",
	})
	for _, rows := range []int{100, 200} {
		c.produce(t, "events", numbered(`{"line":"line-%d"}`, rows-100, rows)...)
		c.awaitCommitted(t, "connect-lake", "events")
		eventually(t, "the table", func(ctx context.Context) error {
			out, err := try(ctx, "", scan...)
			if got := strings.Fields(out); err == nil && !slices.Equal(sorted(got), sorted(numbered("line-%d", 0, rows))) {
				err = fmt.Errorf("got %d rows %.300s, want each of %d once", len(got), fmt.Sprint(got), rows)
			}
			return err
		})
	}
}
