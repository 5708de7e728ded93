package kafka

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/whippettest"
)

// bytesRead returns how much this process has read from files and sockets.
func bytesRead(b *testing.B) (n int64) {
	counters, err := os.ReadFile("/proc/self/io")
	if err != nil {
		b.Skip(err)
	}
	must(fmt.Sscanf(string(counters), "rchar: %d", &n))
	return n
}

// BenchmarkFirstSearchByTime compares the bytes that the first search after a restart reads in partitions of 500 MB and 5 GB. With -short
// it uses 1 % of the data.
func BenchmarkFirstSearchByTime(b *testing.B) {
	const firstTimestamp = 1_700_000_000_000
	small, value := int64(500_000), make([]byte, 1000)
	if testing.Short() {
		small /= 100
	}
	ctx, node := b.Context(), whippettest.Start(b)
	producer := must(kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10)))
	defer producer.Close()
	admin := kadm.NewClient(producer)
	must(admin.CreateTopic(ctx, 1, 1, nil, topic))
	var read [2]float64
	var next int64
	for i, records := range []int64{small, 10 * small} {
		for ; next < records; next++ {
			r := &kgo.Record{Value: value, Timestamp: time.UnixMilli(firstTimestamp + next)}
			producer.Produce(ctx, r, func(_ *kgo.Record, err error) { must(0, err) })
		}
		must(0, producer.Flush(ctx))
		node.Restart()
		must(admin.ListEndOffsets(ctx, topic)) // waits for the partition's start
		want, before := records*3/4, bytesRead(b)
		found, _ := must(admin.ListOffsetsAfterMilli(ctx, firstTimestamp+want, topic)).Lookup(topic, 0)
		if read[i] = float64(bytesRead(b) - before); found.Offset != want {
			b.Fatalf("found %+v, want offset %d", found, want)
		}
		b.ReportMetric(read[i]/1e6, fmt.Sprintf("MB-read-of-%d", records/1000))
	}
	if b.ReportMetric(read[1]/read[0], "read-10x/1x"); read[1] > 2*read[0] {
		b.Errorf("ten times the records take %.1f times the reads, want at most 2", read[1]/read[0])
	}
}
