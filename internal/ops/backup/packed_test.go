package backup

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// appendKafka appends a real client's batch of five records to partition 0 of a topic, and returns the batch.
func appendKafka(t *testing.T, c *client.Client, topic string, offset uint64) []byte {
	t.Helper()
	batch, err := os.ReadFile("../../protocol/recordbatch/testdata/librdkafka-gzip.batch")
	must(t, err)
	rec := slices.Concat(make([]byte, record.HeaderSize), batch)
	record.StampPacked(rec, record.Pack(rec, record.Summary{}), record.Position{Offset: offset, Timestamp: 1 << 51}, 0)
	known, err := c.Topic(t.Context(), "shop", topic)
	must(t, err)
	_, err = c.RestoreMessages(t.Context(), wire.RestoreMessages{TopicID: known.ID, Records: rec})
	must(t, err)
	return batch
}

func TestKafkaBatchesAndExternalGroups(t *testing.T) {
	t.Parallel()
	ctx, v := t.Context(), inDirectory(t)
	source, target := connect(t, whippettest.Start(t)), connect(t, whippettest.Start(t))
	_, err := source.EnsureTopic(ctx, "shop", "events", client.TopicConfig{Partitions: 1})
	must(t, err)
	batch := appendKafka(t, source, "events", 0)
	create(t, source, v)
	send(t, source, "events", 0, 1)
	appendKafka(t, source, "events", 15)
	external := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.Name("elsewhere")}
	must(t, source.StoreConsumerOffset(ctx, external, "shop", "events", 0, 1000))
	m := create(t, source, v)
	must(t, Verify(ctx, v, m))
	for range 2 { // a restore can be repeated
		must(t, Restore(ctx, target, v, m))
	}

	if got, want := poll(t, target, "events", 0), poll(t, source, "events", 0); len(want) != 20 || !slices.Equal(got, want) {
		t.Errorf("restored %q, want %q", got, want)
	}
	exported, err := target.ExportMessages(ctx, wire.ExportMessages{MaxBytes: 1 << 20, Packed: true})
	must(t, err)
	defer exported.Release()
	if n := bytes.Count(exported.Records, batch[16:]); n != 2 {
		t.Errorf("%d of 2 Kafka batches are whole", n)
	}
	lags, err := target.ExternalGroupLags(ctx, "shop", "events")
	if err != nil || len(lags) != 1 || lags[0].Offset != 1000 || lags[0].Name != "elsewhere" {
		t.Errorf("external groups: %+v, %v", lags, err)
	}
	if lags, err := target.Lags(ctx, "shop", "events"); err != nil || len(lags) != 0 {
		t.Errorf("other consumers: %+v, %v", lags, err)
	}
}
