package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"
)

const (
	queueWorkers = 4
	// queueBatch is how many messages a worker requests of each partition.
	queueBatch = 500
	// queueLocks is the default limit of unacknowledged messages per partition in Whippet and Kafka.
	queueLocks = 2000
	// minBacklog is the backlog of the first turn. Later ones last about -duration.
	minBacklog, maxBacklog = 20_000, 2_000_000
)

var queuePayload = make([]byte, 100)

// queueRun compares Whippet's queues with Kafka's share groups and NATS's work queues.
type queueRun struct {
	gatewayRun

	interval time.Duration // between two sends of the latency measurement
}

// workQueue is a topic with a queue, and a producer.
type workQueue interface {
	// send returns when n messages have been acknowledged.
	send(ctx context.Context, n int) error
	// work runs one worker with a client of its own until ctx ends. It accepts each message after handle.
	work(ctx context.Context, handle func()) error
	// drained fails unless the server reports that no message is left.
	drained(ctx context.Context) error
	close()
}

func runQueues(ctx context.Context, args []string) error {
	g := new(queueRun)
	flags := flag.NewFlagSet("queues", flag.ExitOnError)
	withNATS := flags.Bool("nats", true, "measure NATS too")
	only := flags.String("only", "share,native,latency", "measurements, separated by commas")
	flags.DurationVar(&g.interval, "interval", 2*time.Millisecond, "time between two sends of the latency measurement")
	if err := g.parse(flags, args); err != nil {
		return err
	}
	selected := map[string]bool{"share": false, "native": false, "latency": false}
	for _, name := range splitList(*only) {
		if _, known := selected[name]; !known {
			return fmt.Errorf("-only: unknown measurement %q (known: share, native, latency)", name)
		}
		selected[name] = true
	}
	if g.interval <= 0 {
		return errors.New("-interval must be positive")
	}
	if g.before != "" {
		return errors.New("queues does not support -before")
	}
	g.withKafka = g.withKafka && selected["share"]
	return g.compareSizes(ctx, func(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
		if len(clusters) == 0 || clusters[0].native == nil {
			return
		}
		g.report.rival = otherSystem
		if selected["share"] {
			g.compareShareGroups(ctx, clusters, nodes)
		}
		for _, kafka := range clusters[1:] {
			kafka.stop(false)
		}
		w := &whippetSystem{cluster: clusters[0]}
		if !g.succeeded(ctx, w.name, g.step(ctx, w.start)) {
			return
		}
		defer w.root.Close()
		if selected["native"] {
			g.compareOwnClients(ctx, w, *withNATS, nodes)
		}
		if selected["latency"] {
			g.compareWithLongPoll(ctx, w, nodes)
		}
	})
}

// otherSystem is the column of whatever a row compares Whippet's queues with.
const otherSystem = "Other"

func (g *queueRun) compareShareGroups(ctx context.Context, clusters []*cluster, nodes int) {
	var entrants []*queueEntrant
	for _, c := range clusters {
		entrants = append(entrants, &queueEntrant{servers: &c.servers, open: func(ctx context.Context) (workQueue, error) {
			return newShareGroup(ctx, c, g.partitions)
		}})
	}
	g.compareDrains(ctx, nodes, "franz-go, against Kafka", entrants...)
}

func (g *queueRun) compareOwnClients(ctx context.Context, w *whippetSystem, withNATS bool, nodes int) {
	whippet := func(ordered bool) *queueEntrant {
		return &queueEntrant{servers: &w.servers, open: func(ctx context.Context) (workQueue, error) {
			return newWhippetQueue(ctx, w, g.partitions, ordered)
		}}
	}
	g.compareDrains(ctx, nodes, fmt.Sprintf("Go client, ordered by %d keys", queueKeys), whippet(true))
	entrants := []*queueEntrant{whippet(false)}
	if withNATS {
		n, err := g.configureNATS(ctx, nodes)
		if err == nil {
			defer n.stop(false)
			err = g.step(ctx, n.start)
		}
		if g.succeeded(ctx, columnNATS, err) {
			entrants = append(entrants, &queueEntrant{servers: &n.servers, open: func(ctx context.Context) (workQueue, error) {
				return newNATSQueue(ctx, n, g.partitions)
			}})
		}
	}
	g.compareDrains(ctx, nodes, "Go clients, against NATS", entrants...)
}

func (g *queueRun) configureNATS(ctx context.Context, nodes int) (*natsSystem, error) {
	program := filepath.Join(g.bin, "nats-server")
	if err := build(ctx, ".", "github.com/nats-io/nats-server/v2", program); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(g.dir, "cluster-")
	if err != nil {
		return nil, err
	}
	return newNATS(ctx, program, dir, nodes, false)
}

func (g *queueRun) compareDrains(ctx context.Context, nodes int, title string, entrants ...*queueEntrant) {
	var workers sync.WaitGroup
	defer workers.Wait()
	working, stop := context.WithCancel(ctx)
	defer stop()
	var ready []*queueEntrant
	for _, e := range entrants {
		if !g.succeeded(ctx, e.name, g.step(ctx, func(ctx context.Context) (err error) {
			e.queue, err = e.open(ctx)
			return err
		})) {
			continue
		}
		defer e.queue.close()
		for i := range e.handled {
			workers.Go(func() { e.failure.set(e.queue.work(working, func() { e.handle(i) })) })
		}
		if g.succeeded(ctx, e.name+", warm-up", g.warmQueue(ctx, e)) {
			ready = append(ready, e)
		}
	}
	rates, cpu := samples{}, samples{}
	inTurns(ctx, g.rounds, ready, func(e *queueEntrant) bool {
		column := e.name
		if e != entrants[0] {
			column = otherSystem
		}
		ok := g.succeeded(ctx, e.name, g.drain(ctx, e))
		if ok {
			rates[column], cpu[column] = append(rates[column], e.rate), append(cpu[column], e.serverCPU)
		}
		return ok
	})
	g.addRow(ctx, nodes, "100b", metric{Name: title + ": acknowledged", Unit: "messages/s", Min: 2}, rates)
	g.addRow(ctx, nodes, "100b", metric{Name: title + ": server CPU per message", Unit: "µs"}, cpu)
}

// warmQueue runs turns until every worker has had a message: for at least -duration, and on Kafka also for the warm-up time.
func (g *queueRun) warmQueue(ctx context.Context, e *queueEntrant) error {
	end := time.Now().Add(g.duration)
	if e.name == "Kafka" {
		end = end.Add(g.warmUp * time.Duration(len(e.addresses)))
	}
	for _, idle := e.progress(); idle > 0 || time.Now().Before(end); _, idle = e.progress() {
		if time.Since(end) > g.timeout {
			return fmt.Errorf("%d workers get no messages", idle)
		}
		if err := g.drain(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// queueEntrant is a queue whose workers stay connected between turns.
type queueEntrant struct {
	*servers

	open    func(context.Context) (workQueue, error)
	queue   workQueue
	paused  sync.RWMutex // holds the workers while a backlog is sent
	handled [queueWorkers]atomic.Int64
	failure firstError
	sent    int

	rate, serverCPU float64 // of the last turn
}

func (e *queueEntrant) handle(worker int) {
	e.paused.RLock()
	defer e.paused.RUnlock()
	e.handled[worker].Add(1)
}

func (e *queueEntrant) progress() (handled, idleWorkers int) {
	for i := range e.handled {
		n := int(e.handled[i].Load())
		if handled += n; n == 0 {
			idleWorkers++
		}
	}
	return handled, idleWorkers
}

// drain sends a backlog, and measures the time until the workers have handled that many messages and the server has none left.
func (g *queueRun) drain(ctx context.Context, e *queueEntrant) error {
	backlog := min(max(int(e.rate*g.duration.Seconds()), minBacklog), maxBacklog)
	e.paused.Lock()
	err := g.step(ctx, func(ctx context.Context) error { return e.queue.send(ctx, backlog) })
	cpu, start := e.cpu(), time.Now()
	e.paused.Unlock()
	if e.sent += backlog; err != nil {
		return err
	}
	err = g.step(ctx, func(ctx context.Context) error {
		return retry(ctx, func() error {
			if handled, _ := e.progress(); handled != e.sent {
				return fmt.Errorf("%d deliveries of %d messages", handled, e.sent)
			}
			return e.queue.drained(ctx)
		})
	})
	e.rate, e.serverCPU = float64(backlog)/time.Since(start).Seconds(), each(e.cpu()-cpu, backlog)
	fmt.Fprintf(os.Stderr, "%s: %d messages, %.0f per second, %.2f µs of server CPU\n", e.name, backlog, e.rate, e.serverCPU)
	return errors.Join(err, e.failure.get())
}
