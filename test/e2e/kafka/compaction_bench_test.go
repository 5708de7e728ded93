package kafka

import (
	"bufio"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// The records of the benchmark have incompressible values.
const benchKeyBytes, benchValueBytes = 10, 100

// compactionBench is a node with one partition.
type compactionBench struct {
	*whippettest.Server

	ctx   context.Context
	iggy  *client.Client
	kafka *kgo.Client
}

func startCompactionBench(b *testing.B, policy string, segmentBytes int) *compactionBench {
	ctx, cancel := context.WithTimeout(b.Context(), 30*time.Minute)
	b.Cleanup(cancel)
	config := whippettest.WithConfig(func(c *server.Config) { c.HTTP.MetricsToken = metricsToken })
	n := &compactionBench{Server: whippettest.Start(b, config), ctx: ctx}
	n.iggy = must(client.Connect(ctx, n.ConnectionString()))
	n.kafka = must(kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr()), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression())))
	b.Cleanup(func() { n.kafka.Close(); _ = n.iggy.Close() })
	must(n.iggy.EnsureTopic(ctx, "kafka", topic, client.TopicConfig{Options: wire.Options{
		{Key: wire.OptCleanupPolicy, Value: wire.StringValue(policy)}, {Key: wire.OptSegmentSize, Value: wire.Uint64Value(uint64(segmentBytes))},
	}}))
	return n
}

const metricsToken = "0123456789abcdef0123456789abcdef"

func (n *compactionBench) metric(name string) float64 {
	req := must(http.NewRequestWithContext(n.ctx, http.MethodGet, n.URL()+"/metrics", nil))
	req.Header.Set("Authorization", "Bearer "+metricsToken)
	resp := must(http.DefaultClient.Do(req))
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if value, found := strings.CutPrefix(lines.Text(), name+" "); found {
			return must(strconv.ParseFloat(value, 64))
		}
	}
	panic("there is no metric " + name)
}

func benchRecord(key int) *kgo.Record {
	value := make([]byte, benchValueBytes)
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	return &kgo.Record{Key: fmt.Appendf(nil, "%0*d", benchKeyBytes, key), Value: value}
}

// update writes each key once, and then random ones.
func (n *compactionBench) update(updates, keys int) {
	for i := range updates {
		if i >= keys {
			i = rand.IntN(keys)
		}
		n.kafka.Produce(n.ctx, benchRecord(i), func(_ *kgo.Record, err error) { must(0, err) })
	}
	must(0, n.kafka.Flush(n.ctx))
}

func (n *compactionBench) turnCompactionOn() {
	must(0, n.iggy.UpdateTopic(n.ctx, "kafka", topic, topic, wire.Options{{Key: wire.OptCleanupPolicy, Value: wire.StringValue("compact")}}))
}

// awaitSteady polls a condition, at the given interval, until it holds so many times in a row.
func awaitSteady(interval time.Duration, times int, holds func() bool) {
	for tick, held := time.Tick(interval), 0; held < times; <-tick {
		if held++; !holds() {
			held = 0
		}
	}
}

// settledBytes returns the size of the partition's files, except for the new messages in the active segment. The kept records there count.
func (n *compactionBench) settledBytes() (total int64) {
	root, dir := filepath.Join(n.Dir(), "streams"), ""
	must(0, filepath.Walk(root, func(name string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			if total += info.Size(); filepath.Ext(name) == ".ckpt" {
				dir = filepath.Dir(name)
			}
		}
		return err
	}))
	var active int64
	must(0, segment.Dump(vfs.OS(), dir, func(item segment.DumpItem) error {
		if r, ok := item.(*segment.DumpRecord); !ok {
			active = 0
		} else if r.Kind == record.KindData.String() {
			active += r.Bytes
		}
		return nil
	}))
	return total - active
}

// BenchmarkCompaction prints the ratios that docs/benchmarks.md lists. With -short it uses 1 % of the data.
func BenchmarkCompaction(b *testing.B) {
	keys, segmentBytes := 100_000, 16<<20
	if testing.Short() {
		keys, segmentBytes = 1000, 1<<20
	}
	b.Run("space", func(b *testing.B) {
		n := startCompactionBench(b, "compact", segmentBytes)
		n.update(100*keys, keys)
		awaitSteady(100*time.Millisecond, 30, func() bool { return n.metric("whippet_compaction_pending_partitions") == 0 })
		b.ReportMetric(float64(n.settledBytes())/float64(keys*(benchKeyBytes+benchValueBytes)), "disk/live")
		b.ReportMetric(n.metric("whippet_compaction_written_bytes_total")/n.metric("whippet_received_bytes_total"), "written/produced")
	})
	b.Run("latency", func(b *testing.B) {
		n := startCompactionBench(b, "delete", segmentBytes)
		n.update(30*keys, 10*keys)
		var without, during []time.Duration
		produce := func() (took []time.Duration) {
			for range 200 {
				began := time.Now()
				must(0, n.kafka.ProduceSync(n.ctx, benchRecord(0)).FirstErr())
				took = append(took, time.Since(began))
			}
			return took
		}
		const memory = `whippet_memory_used_bytes{account="compaction"}` // in use exactly while a pass runs
		for range 100 {
			n.metric(memory)
			without = append(without, produce()...)
		}
		for n.turnCompactionOn(); n.metric("whippet_compaction_passes_total") == 0; {
			if took := produce(); n.metric(memory) > 0 || testing.Short() { // a small pass may fall between two samples
				during = append(during, took...)
			}
		}
		p99 := func(all []time.Duration) float64 { slices.Sort(all); return float64(all[len(all)*99/100]) }
		b.ReportMetric(p99(during)/p99(without), "p99-during/without")
		b.ReportMetric(p99(during)/1e3, "µs-p99-during")
		b.ReportMetric(n.metric("whippet_compaction_last_pass_seconds"), "s/pass")
	})
	b.Run("keys", func(b *testing.B) {
		var seconds [2]float64
		for i, keys := range []int{2 * keys, 20 * keys} {
			n, peak := startCompactionBench(b, "delete", 1<<20), 0.0
			n.update(5*keys, keys)
			n.turnCompactionOn()
			awaitSteady(20*time.Millisecond, 1, func() bool {
				peak = max(peak, n.metric(`whippet_memory_used_bytes{account="compaction"}`))
				return n.metric("whippet_compaction_passes_total") > 0
			})
			seconds[i] = n.metric("whippet_compaction_last_pass_seconds")
			b.ReportMetric(peak/n.metric(`whippet_memory_limit_bytes{account="compaction"}`), "memory/account")
			n.Stop()
		}
		b.ReportMetric(seconds[1]/seconds[0], "time-10x/1x")
	})
}
