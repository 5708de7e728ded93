// Package tiering measures reads, writes and scaling with tiered storage (make bench-tiered).
package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/cluster/harness"
	"github.com/whippetmq/whippet/wire"
)

const (
	storeLatency   = 50 * time.Millisecond
	storeBandwidth = 80e6 // bytes per second and request

	// With nodeDirVariable this binary is a node, so that it shares no heap or scheduler with its clients.
	nodeDirVariable = "TIERING_NODE_DIR"
	hangVariable    = "TIERING_HANG"

	stream        = "bench"
	messageSize   = 1000
	batchMessages = 100
	metricsToken  = "token-of-the-tiering-benchmark-0123456789"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(nodeDirVariable); dir == "" {
		harness.Main(m)
	} else if err := runNode(dir); err != nil {
		log.Fatal(err)
	}
}

// runNode prints its addresses, and serves until its standard input is closed.
func runNode(dir string) error {
	cfg := server.DefaultConfig()
	cfg.Path, cfg.Root.Default, cfg.Kafka.AnonymousUser, cfg.Cleaner.Interval = filepath.Join(dir, "data"), true, "iggy", time.Second
	cfg.TCP.Address, cfg.HTTP.Address, cfg.Kafka.Address = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.QUIC.Enabled, cfg.WebSocket.Enabled, cfg.HTTP.MetricsToken = false, false, metricsToken
	store := slowStore{objstore.Directory(dir), os.Getenv(hangVariable) != ""}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	s, err := server.Start(context.Background(), cfg, server.WithObjectStore(store), server.WithLogger(logger))
	if err != nil {
		return err
	}
	if err = json.NewEncoder(os.Stdout).Encode(s.Bound()); err == nil {
		_, err = io.Copy(io.Discard, os.Stdin)
	}
	return errors.Join(err, s.Close(context.Background()))
}

// slowStore delays the downloads from a store.
type slowStore struct {
	objstore.Store

	hangs bool
}

func (s slowStore) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if s.hangs || !clock.Sleep(ctx, storeLatency) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	body, err := s.Store.Open(ctx, name, offset, length)
	if err != nil {
		return nil, err
	}
	return &slowBody{body, pacer{time.Now(), storeBandwidth}}, nil
}

type slowBody struct {
	io.ReadCloser
	pacer
}

func (b *slowBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.wait(n)
	return n, err
}

// pacer limits a transfer to a rate in bytes per second.
type pacer struct {
	due  time.Time
	rate float64
}

func (p *pacer) wait(bytes int) {
	p.due = p.due.Add(time.Duration(float64(bytes) / p.rate * float64(time.Second)))
	time.Sleep(time.Until(p.due))
}

// driver runs a benchmark's steps through a client.
type driver struct {
	*client.Client

	b *testing.B
}

func (d driver) must(err error) {
	d.b.Helper()
	if err != nil {
		d.b.Fatal(err)
	}
}

func (d driver) createStream() {
	_, err := d.CreateStream(d.b.Context(), stream)
	d.must(err)
}

func (d driver) createTopic(name string, cfg client.TopicConfig) {
	cfg.Partitions = cmp.Or(cfg.Partitions, 1)
	_, err := d.CreateTopic(d.b.Context(), stream, name, cfg)
	d.must(err)
}

func (d driver) configure(topic, key, value string) {
	_, err := d.ConfigureKafkaTopic(d.b.Context(), wire.ConfigureKafkaTopic{
		Name: stream + "." + topic, Configs: []wire.ConfigChange{{Name: key, Value: value}},
	})
	d.must(err)
}

// fill sends at least so many bytes to a partition, and returns the number of messages.
func (d driver) fill(topic string, partition uint32, bytes int) (sent uint64) {
	batch := slices.Repeat([]client.Message{{Payload: make([]byte, messageSize)}}, batchMessages)
	for ; sent*messageSize < uint64(bytes); sent += batchMessages {
		_, err := d.Send(d.b.Context(), stream, topic, wire.PartitionID(partition), batch...)
		d.must(err)
	}
	return sent
}

// offloadAll waits until a tiered topic has no local messages.
func (d driver) offloadAll(topic string) {
	d.configure(topic, "segment.ms", "1000")
	d.configure(topic, "local.retention.ms", "1")
	harness.Eventually(d.b, 3*time.Minute, "the offload", func(ctx context.Context) error {
		status, err := d.TieredTopic(ctx, stream, topic)
		d.must(err)
		for _, p := range status.Partitions {
			if p.LocalStart < p.End {
				clock.Sleep(ctx, 200*time.Millisecond)
				return fmt.Errorf("%+v", p)
			}
		}
		return nil
	})
	d.configure(topic, "segment.ms", "86400000")
	d.configure(topic, "local.retention.ms", "86400000")
}

// metric returns the value of a series on a metrics page.
func (d driver) metric(page, series string) float64 {
	match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(page)
	if match == nil {
		d.b.Fatalf("there is no metric %s", series)
	}
	value, err := strconv.ParseFloat(match[1], 64)
	d.must(err)
	return value
}

// node is a standalone node with a slowStore.
type node struct {
	driver

	dir   string
	bound server.Bound
	stop  func()
}

func startNode(b *testing.B) *node {
	n := &node{driver: driver{b: b}, dir: b.TempDir(), stop: func() {}}
	b.Cleanup(func() { n.stop() })
	b.ReportMetric(0, "ns/op")
	n.restart()
	n.createStream()
	return n
}

// restart starts the node with an empty cache.
func (n *node) restart(env ...string) {
	n.stop()
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = slices.Concat(os.Environ(), env, []string{nodeDirVariable + "=" + n.dir}), os.Stderr
	stdin, err := cmd.StdinPipe()
	n.must(err)
	stdout, err := cmd.StdoutPipe()
	n.must(err)
	n.must(cmd.Start())
	n.must(json.NewDecoder(stdout).Decode(&n.bound))
	n.Client = n.connect()
	n.stop = func() { n.must(errors.Join(n.Close(), stdin.Close(), cmd.Wait())) }
}

func (n *node) connect() *client.Client {
	c, err := client.Connect(n.b.Context(), "iggy://iggy:iggy@"+n.bound.TCP)
	n.must(err)
	return c
}

func (n *node) metricsPage() string {
	q, err := http.NewRequestWithContext(n.b.Context(), http.MethodGet, "http://"+n.bound.HTTP+"/metrics", nil)
	n.must(err)
	q.Header.Set("Authorization", "Bearer "+metricsToken)
	r, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(q)
	n.must(err)
	defer r.Body.Close()
	page, err := io.ReadAll(r.Body)
	n.must(err)
	return string(page)
}
