package store

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestCompactedRecordsAreFetchedMerged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		k := newKafkaRig(t).upgrade()
		c := compacted{peer: k.peer}
		produce := func(name string) {
			if err := k.produce(captured(t, name)); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(why string, from uint64, count int32, codec recordbatch.Codec) {
			t.Helper()
			out := Fetched{Compress: true}
			if err := k.part.Fetch(t.Context(), c.reader().topic, from, 5000, ReadCommitted, k.budget, &out); err != nil {
				t.Fatal(err)
			}
			if b := recordbatch.Batch(out.Batches[0]); b.Count() != count || b.NextOffset() != 10 || b.Codec() != codec {
				t.Errorf("%s: %d records up to offset %d, with codec %d", why, b.Count(), b.NextOffset(), b.Codec())
			}
			if out.Release(); k.budget.account.Used() != 0 {
				t.Errorf("%s: %d bytes stay reserved", why, k.budget.account.Used())
			}
		}
		produce("librdkafka-gzip")
		produce("librdkafka-none")
		c.configure("cleanup.policy", "compact", "segment.ms", "1000")
		c.after(time.Minute, 6) // offsets 1, 4, and 6 to 9
		expect("the producers' codec", 0, 6, recordbatch.Gzip)
		expect("from within a run", 7, 3, recordbatch.Gzip)

		k.part.codec = recentCodec{} // as after a restart
		expect("no batch names a codec", 2, 5, recordbatch.Uncompressed)
		for range 3 {
			produce("librdkafka-none") // more than the fetch reads
		}
		produce("librdkafka-lz4")
		k.part.codec = recentCodec{}
		expect("a batch after the image", 0, 6, recordbatch.LZ4)

		c.configure("compression.type", "zstd")
		expect("the topic's codec", 0, 6, recordbatch.Zstd)
	})
}

func TestLogSizeIncludesControlRecords(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		for offset := range uint64(20) {
			c.must(&wire.StoreConsumerOffset{
				Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Offset: offset,
			})
		}
		c.after(time.Second, 20)
		part := c.reader().Part
		file, err := c.fs.Stat(part.raft.Log().Segments()[0].File)
		if size, _ := part.LogSize(); err != nil || size != uint64(file.Size) || size <= part.Stats().Bytes {
			t.Errorf("%d bytes are reported for a file of %d, with %d in records: %v", size, file.Size, part.Stats().Bytes, err)
		}
	})
}
