package scrub

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/speed"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

var pairs = flag.Int("pairs", 40, "pairs of turns, one with and one without a scrub")

const (
	turnTime  = time.Second
	timeLimit = 140 * time.Second // no pair begins later
	producers = 4
	fullSpeed = 1 << 40
)

var (
	defaultRate = uint64(server.DefaultConfig().Scrub.Rate)
	batch       = slices.Repeat([]client.Message{{Payload: make([]byte, 1000)}}, 100)
)

// node is a standalone node whose first topic is longer than what a scrub reads in a turn.
type node struct {
	*client.Client

	b   *testing.B
	dir string
}

func startNode(b *testing.B) *node {
	s := whippettest.Start(b, whippettest.WithConfig(func(c *server.Config) { c.Scrub.Enabled = false }))
	c, err := client.Connect(b.Context(), s.ConnectionString())
	n := &node{c, b, s.Dir()}
	n.must(err)
	b.Cleanup(func() { n.must(c.Close()) })
	b.ReportMetric(0, "ns/op")
	options := wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(16 << 20)}}
	_, err = c.EnsureTopic(b.Context(), "s", "history", client.TopicConfig{Partitions: 1, Options: options})
	for i := 0; i < 400 && err == nil; i++ {
		_, err = c.Send(b.Context(), "s", "history", wire.PartitionID(0), batch...)
	}
	n.must(err)
	return n
}

func (n *node) must(err error) {
	n.b.Helper()
	if err != nil {
		n.b.Fatal(err)
	}
}

func (n *node) startScrub(rate uint64) {
	_, err := n.StartScrub(n.b.Context(), client.ScrubOptions{Rate: rate})
	n.must(err)
}

func (n *node) status() wire.NodeScrub {
	nodes, err := n.ScrubStatus(n.b.Context(), "")
	n.must(err)
	return nodes[0]
}

func (n *node) scrub(rate uint64) {
	n.startScrub(rate)
	testwait.For(n.b, "the end of the scrub", func() bool { return !n.status().Running })
}

// turn returns the batches per second that are sent and read back, and the bytes per second that the scrub has verified meanwhile.
func (n *node) turn(scrubbing bool) (throughput, scrubbed float64) {
	ctx := n.b.Context()
	n.scrub(fullSpeed) // ends the pass of the previous turn
	_, err := n.CreateTopic(ctx, "s", "load", client.TopicConfig{Partitions: producers})
	if n.must(err); scrubbing {
		n.startScrub(defaultRate)
	}
	var batches atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for p := range uint32(producers) {
		wg.Go(func() {
			q := client.PollRequest{Stream: "s", Topic: "load", Partition: p, Strategy: wire.FromLast(), Count: uint32(len(batch))}
			for ; time.Since(began) < turnTime; batches.Add(1) {
				_, err := n.Send(ctx, "s", "load", wire.PartitionID(p), batch...)
				if err == nil {
					_, err = n.Poll(ctx, q)
				}
				if err != nil {
					n.b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	took, status := time.Since(began).Seconds(), n.status()
	if status.Running != scrubbing {
		n.b.Fatalf("the scrub's status after a turn: %+v", status)
	}
	n.must(n.DeleteTopic(ctx, "s", "load"))
	testwait.For(n.b, "the deletion", func() bool { return len(n.segments("*")) == len(n.segments("0")) })
	return float64(batches.Load()) / took, float64(status.VerifiedBytes) / took
}

func (n *node) segments(topic string) []string {
	files, err := filepath.Glob(filepath.Join(n.dir, "streams/*/topics", topic, "partitions/*/*/*.log"))
	n.must(err)
	return files
}

func BenchmarkThroughput(b *testing.B) {
	n := startNode(b)
	n.turn(false) // warms up
	var costs, rates []float64
	for began := time.Now(); len(costs) < *pairs && time.Since(began) < timeLimit; {
		var with, without, rate float64
		if len(costs)%2 == 0 {
			with, rate = n.turn(true)
			without, _ = n.turn(false)
		} else {
			without, _ = n.turn(false)
			with, rate = n.turn(true)
		}
		costs, rates = append(costs, 100*(1-with/without)), append(rates, rate/(1<<20))
	}
	slices.Sort(costs)
	slices.Sort(rates)
	cost := costs[len(costs)/2]
	b.ReportMetric(cost, "%cost")
	b.ReportMetric(rates[len(rates)/2], "scrubbed-MiB/s")
	b.Logf("median of %d pairs; the quartiles are %.1f %% and %.1f %%", len(costs), costs[len(costs)/4], costs[len(costs)*3/4])
	if cost > 3 {
		speed.Missed(b, "the scrub costs %.1f %% of the throughput, want at most 3 %%", cost)
	}
}

// A scrub that drops no cached page and loads none cannot displace the tail, however small the memory is.
func BenchmarkPageCache(b *testing.B) {
	n := startNode(b)
	var files []*os.File
	for _, name := range n.segments("0") {
		f, err := os.Open(name)
		n.must(err)
		defer f.Close()
		n.must(f.Sync())
		files = append(files, f)
	}
	cold, tail := files[:1], files[1:]
	n.must(unix.Fadvise(int(cold[0].Fd()), 0, 0, unix.FADV_DONTNEED))
	if n.cachedPercent(cold) > 1 {
		b.Fatal("the file system keeps everything in memory: set TMPDIR to a directory on a disk")
	}
	n.scrub(defaultRate)
	kept, loaded := n.cachedPercent(tail), n.cachedPercent(cold)
	b.ReportMetric(kept, "%tail-cached")
	b.ReportMetric(loaded, "%cold-cached")
	if kept < 99 || loaded > 1 {
		speed.Missed(b, "after a scrub, %.0f %% of the tail and %.0f %% of a cold segment are cached", kept, loaded)
	}
}

func (n *node) cachedPercent(files []*os.File) float64 {
	cached, total := 0, 0
	for _, f := range files {
		info, err := f.Stat()
		n.must(err)
		mapped, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
		n.must(err)
		pages := make([]byte, (len(mapped)+os.Getpagesize()-1)/os.Getpagesize())
		_, _, errno := unix.Syscall(unix.SYS_MINCORE,
			uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&pages[0])))
		if n.must(unix.Munmap(mapped)); errno != 0 {
			n.b.Fatal(errno)
		}
		for _, page := range pages {
			cached, total = cached+int(page&1), total+1
		}
	}
	return 100 * float64(cached) / float64(total)
}
