package upkeep

import (
	"os"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestCompactedRecordsAreFetchedMerged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newEmptyCompacted(t, vfs.NewMem(1))
		c.Apply(metadata.OpRaiseVersion, &metadata.RaiseVersion{Version: metadata.Newest})
		restart := func() {
			c.Stop()
			c = startNode(t, c.FS, c.Peers)
		}
		produce := func(name string) {
			batch, err := os.ReadFile("../../protocol/recordbatch/testdata/" + name + ".batch")
			c.Require(err)
			c.Produce(c.part(), batch, store.Submit{})
		}
		expect := func(why string, from uint64, count int32, codec recordbatch.Codec) {
			t.Helper()
			out := store.Fetched{Compress: true}
			if err := c.part().Fetch(t.Context(), c.topic(), from, 5000, store.ReadCommitted, c.Store.NewBudget(nil), &out); err != nil {
				t.Fatal(err)
			}
			if b := recordbatch.Batch(out.Batches[0]); b.Count() != count || b.NextOffset() != 10 || b.Codec() != codec {
				t.Errorf("%s: %d records up to offset %d, with codec %d", why, b.Count(), b.NextOffset(), b.Codec())
			}
			if out.Release(); c.Memory[memory.Polls].Used() != 0 {
				t.Errorf("%s: %d bytes stay reserved", why, c.Memory[memory.Polls].Used())
			}
		}
		produce("librdkafka-gzip")
		produce("librdkafka-none")
		c.ConfigureTopic("cleanup.policy", "compact", "segment.ms", "1000")
		c.after(time.Minute, 6) // offsets 1, 4, and 6 to 9
		expect("the producers' codec", 0, 6, recordbatch.Gzip)
		expect("from within a run", 7, 3, recordbatch.Gzip)

		restart()
		expect("no batch names a codec", 2, 5, recordbatch.Uncompressed)
		for range 3 {
			produce("librdkafka-none") // more than the fetch reads
		}
		produce("librdkafka-lz4")
		restart()
		expect("a batch after the image", 0, 6, recordbatch.LZ4)

		c.ConfigureTopic("compression.type", "zstd")
		expect("no batch has the topic's codec", 0, 6, recordbatch.LZ4)
	})
}
