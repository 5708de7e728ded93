//go:build unix

package services

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

const (
	benchTopics     = 2000
	benchPartitions = 5 // of each topic
	benchGroups     = 1000
	benchRecords    = 50 // of each partition
	scrapeInterval  = 15 * time.Second
)

// BenchmarkScrape scrapes one node that leads all partitions. Each group reads two topics. It is behind in every partition, and has moved
// since the last scrape, so no age is known in advance. The CPU time is that of the process, which includes the scraper.
func BenchmarkScrape(b *testing.B) {
	node := whippettest.Start(b, whippettest.WithConfig(func(c *server.Config) { c.HTTP.MetricsToken = metricsToken }))
	c, err := client.Connect(b.Context(), node.ConnectionString())
	noError(b, err)
	defer c.Close()
	forEachTopic(b, func(i int) error {
		_, err := c.EnsureTopic(b.Context(), "s", fmt.Sprint("t", i), client.TopicConfig{Partitions: benchPartitions})
		return err
	})
	fillTopics(b, node.KafkaAddr())

	var cpu time.Duration
	var metrics scraped
	for round := 0; b.Loop(); round++ {
		b.StopTimer()
		moveGroups(b, c, uint64(round%benchRecords))
		time.Sleep(metricsPause)
		before := processCPU(b)
		b.StartTimer()
		body := getMetrics(b, node.URL())
		b.StopTimer()
		// The controller runs one health check per scrape interval in the background, which delays no scrape.
		_, err := c.ClusterInfo(b.Context(), wire.GetClusterInfo{Health: true})
		noError(b, err)
		cpu += processCPU(b) - before
		b.StartTimer()
		metrics = strings.Split(body, "\n")
	}
	ages := len(metrics.values("whippet_group_lag_seconds"))
	if ages != benchTopics {
		b.Fatalf("%d lags have an age, want %d", ages, benchTopics)
	}
	cpu /= time.Duration(b.N)
	share := 100 * cpu.Seconds() / scrapeInterval.Seconds()
	b.ReportMetric(float64(cpu.Milliseconds()), "cpu-ms/op")
	b.ReportMetric(share, "%core")
	b.ReportMetric(float64(len(metrics)), "lines")
	b.ReportMetric(metrics.sum("whippet_partition_lag_unmeasured"), "unmeasured")
	took := b.Elapsed() / time.Duration(b.N)
	if took > time.Second || share > 5 {
		speed.Missed(b, "a scrape takes %v, and %.1f %% of a core at one every %v; the targets are 1 s and 5 %%", took, share, scrapeInterval)
	}
}

func forEachTopic(b *testing.B, run func(i int) error) {
	var group errgroup.Group
	group.SetLimit(16)
	for i := range benchTopics {
		group.Go(func() error { return run(i) })
	}
	noError(b, group.Wait())
}

func fillTopics(b *testing.B, address string) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(benchTopics*benchPartitions*benchRecords))
	noError(b, err)
	defer producer.Close()
	value := bytes.Repeat([]byte("x"), 100)
	report := func(_ *kgo.Record, err error) {
		if err != nil {
			b.Error(err)
		}
	}
	for topic := range benchTopics {
		name := fmt.Sprint("s.t", topic)
		for i := range int32(benchPartitions * benchRecords) {
			producer.Produce(b.Context(), &kgo.Record{Topic: name, Partition: i % benchPartitions, Value: value}, report)
		}
	}
	noError(b, producer.Flush(b.Context()))
}

func moveGroups(b *testing.B, c *client.Client, to uint64) {
	var offsets []wire.KafkaOffset
	for p := range uint32(benchPartitions) {
		offsets = append(offsets, wire.KafkaOffset{PartitionID: p, Next: to})
	}
	forEachTopic(b, func(i int) error {
		return c.SetKafkaOffsets(b.Context(), "s", fmt.Sprint("t", i), fmt.Sprint("g", i%benchGroups), offsets)
	})
}

func getMetrics(b *testing.B, url string) string {
	req, err := http.NewRequestWithContext(b.Context(), http.MethodGet, url+"/metrics", http.NoBody)
	noError(b, err)
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+metricsToken)
	resp, err := http.DefaultClient.Do(req)
	noError(b, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	noError(b, err)
	return string(body)
}

func processCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	noError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
