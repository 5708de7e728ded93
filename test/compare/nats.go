package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// natsSystem drives NATS JetStream with nats.go. A partition is a stream on file storage.
type natsSystem struct {
	servers

	admin  jetstream.JetStream
	topics int // created so far
}

// newNATS configures nodes whose names are their indexes. Flushing is a setting of the server, so durable loads need another cluster.
func newNATS(ctx context.Context, program, dir string, nodes int, durable bool) (*natsSystem, error) {
	free, err := freeAddresses(ctx, 2, nodes)
	if err != nil {
		return nil, err
	}
	clients, peers, flush := free[0], free[1], ""
	if durable {
		flush = ", sync_interval: always"
	}
	file := func(node int) string { return filepath.Join(dir, fmt.Sprintf("%d.conf", node)) }
	for i := range nodes {
		config := fmt.Sprintf("server_name: \"%d\"\nlisten: %q\njetstream { store_dir: %q%s }\n", i, clients[i],
			filepath.Join(dir, strconv.Itoa(i)), flush)
		if nodes > 1 {
			config += fmt.Sprintf("cluster { name: bench, listen: %q, routes: [\"nats://%s\"] }\n", peers[i], strings.Join(peers, `", "nats://`))
		}
		if err := os.WriteFile(file(i), []byte(config), 0o600); err != nil {
			return nil, err
		}
	}
	command := func(node int) *exec.Cmd { return exec.CommandContext(ctx, program, "-c", file(node)) }
	return &natsSystem{servers: servers{name: "NATS", dir: dir, addresses: clients, command: command}}, nil
}

func (n *natsSystem) nodes() *servers { return &n.servers }

// clients lists the ways to publish that suit a load. An atomic batch saves flushes, and fast ingest saves acknowledgements.
func (*natsSystem) clients(l load) []string {
	switch {
	case l.consume:
		return []string{natsAsync}
	case l.batch == 1:
		return []string{natsSync}
	case l.inFlight == 1:
		return []string{natsAsync, natsAtomic}
	}
	return []string{natsAsync, natsFast}
}

func (n *natsSystem) start(ctx context.Context) error {
	return n.launch(ctx, func() (err error) {
		if n.admin == nil {
			if n.admin, err = n.connect(0); err != nil {
				return err
			}
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second) // without a leader, the request is not answered
		defer cancel()
		_, err = n.admin.AccountInfo(ctx)
		return err
	})
}

func (n *natsSystem) stop(graceful bool) {
	if n.admin != nil {
		n.admin.Conn().Close()
	}
	n.servers.stop(graceful)
}

func (n *natsSystem) connect(node int) (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://"+n.addresses[node], nats.NoReconnect(), nats.Timeout(natsTimeout))
	if err != nil {
		return nil, err
	}
	// The producer bounds what is in flight.
	return jetstream.New(conn, jetstream.WithDefaultTimeout(natsTimeout), jetstream.WithPublishAsyncMaxPending(1<<20))
}

const natsTimeout = 30 * time.Second

// natsTopic is a set of streams, each with a subject of the same name.
type natsTopic struct {
	system  *natsSystem
	load    load
	streams []string
	leaders []int // clients connect to a stream's leader, as those of the other systems do
}

// forEachStream sends a request for each stream, a few at a time, and repeats those that fail.
func (t *natsTopic) forEachStream(ctx context.Context, request func(ctx context.Context, partition int) error) error {
	const workers = 32
	return concurrently(workers, func(worker int) (err error) {
		for i := worker; i < len(t.streams) && err == nil; i += workers {
			err = retry(ctx, func() error {
				ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
				defer cancel()
				return request(ctx, i)
			})
		}
		return err
	})
}

func (n *natsSystem) newTopic(ctx context.Context, l load) (topic, error) {
	n.topics++
	t := &natsTopic{system: n, load: l, leaders: make([]int, l.partitions)}
	for i := range l.partitions {
		t.streams = append(t.streams, fmt.Sprintf("bench-%d-%d", n.topics, i))
	}
	return t, t.forEachStream(ctx, func(ctx context.Context, i int) error {
		stream, err := n.admin.CreateStream(ctx, jetstream.StreamConfig{
			Name: t.streams[i], Storage: jetstream.FileStorage, Replicas: len(n.addresses), AllowAtomicPublish: true, AllowBatchPublish: true,
		})
		if err == nil && len(n.addresses) > 1 {
			t.leaders[i], err = strconv.Atoi(stream.CachedInfo().Cluster.Leader)
		}
		return err
	})
}

func (t *natsTopic) count(ctx context.Context) (total int, err error) {
	counts := make([]int, len(t.streams))
	err = t.forEachStream(ctx, func(ctx context.Context, i int) error {
		stream, err := t.system.admin.Stream(ctx, t.streams[i])
		if err == nil {
			counts[i] = int(stream.CachedInfo().State.Msgs)
		}
		return err
	})
	for _, n := range counts {
		total += n
	}
	return total, err
}

func (t *natsTopic) remove(ctx context.Context) error {
	return t.forEachStream(ctx, func(ctx context.Context, i int) error {
		if err := t.system.admin.DeleteStream(ctx, t.streams[i]); !errors.Is(err, jetstream.ErrStreamNotFound) {
			return err
		}
		return nil // deleted by an attempt that timed out
	})
}

// read uses an ordered consumer, which sends no acknowledgements.
func (t *natsTopic) read(ctx context.Context, messages int, begin func()) (got tally, err error) {
	js, err := t.system.connect(t.leaders[0])
	if err != nil {
		return got, err
	}
	defer js.Conn().Close()
	consumer, err := js.OrderedConsumer(ctx, t.streams[0], jetstream.OrderedConsumerConfig{})
	if err != nil {
		return got, err
	}
	begin()
	var seen tally
	complete := make(chan tally, 1)
	consuming, err := consumer.Consume(func(m jetstream.Msg) {
		if seen.add(m.Data()); seen.records == messages {
			complete <- seen
		}
	}, jetstream.PullMaxMessages(t.load.inFlight*t.load.batch))
	if err != nil {
		return got, err
	}
	defer consuming.Stop()
	select {
	case got = <-complete:
		return got, nil
	case <-ctx.Done():
		return got, ctx.Err()
	}
}
