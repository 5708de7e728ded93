package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// contest measures one row: the systems take turns.
type contest struct {
	run      *run
	row      *row
	entrants []*entrant
}

// entrant is a column of a row. Two entrants may share a cluster.
type entrant struct {
	*deployment

	column  string
	load    load
	result  *result
	diskUse int64    // before the row
	session *session // nil = no topic
}

func newContest(run *run, r *row) *contest {
	r.Systems = map[string]*result{}
	return &contest{run: run, row: r}
}

// enter adds a column, unless d is nil.
func (c *contest) enter(column string, d *deployment, l load) {
	if d != nil {
		c.row.Systems[column] = &result{Runs: map[string][]figure{}}
		c.entrants = append(c.entrants, &entrant{deployment: d, column: column, load: l, result: c.row.Systems[column]})
	}
}

// succeeded marks an entrant as failed if err is not nil.
func (c *contest) succeeded(ctx context.Context, e *entrant, err error) bool {
	if err != nil {
		e.result.Error = err.Error()
	}
	return c.run.succeeded(ctx, c.title(e), err)
}

func (c *contest) title(e *entrant) string {
	return fmt.Sprintf("%s, nodes: %d, %s", c.row.Name, c.row.Nodes, e.column)
}

func (c *contest) progress(e *entrant, text string) {
	fmt.Fprintf(os.Stderr, "%s  %s: %s\n", time.Now().Format(time.TimeOnly), c.title(e), text)
}

// measure fills in the row. Producers with large batches get a new topic for each turn, which bounds the disk use. The other loads keep
// their topic, because filling it or creating its partitions is slow; the caller removes it.
func (c *contest) measure(ctx context.Context, rounds int) {
	running := slices.DeleteFunc(slices.Clone(c.entrants), func(e *entrant) bool {
		err := e.err
		if err == nil {
			e.diskUse, err = e.nodes().checkLeftOvers()
		}
		return !c.succeeded(ctx, e, err)
	})
	keep := c.row.load.consume || c.row.load.batch < 1000
	if keep { // all topics exist before the first turn, so that every turn has the same idle partitions beside it
		running = slices.DeleteFunc(running, func(e *entrant) bool { return !c.succeeded(ctx, e, c.prepare(ctx, e)) })
	}
	inTurns(ctx, rounds, running, func(e *entrant) bool {
		if !keep {
			defer c.removeTopics(ctx, e)
		}
		return (keep || c.succeeded(ctx, e, c.prepare(ctx, e))) && c.succeeded(ctx, e, c.takeTurn(ctx, e))
	})
	for _, e := range c.entrants {
		e.disconnect()
	}
}

// candidates returns all clients in the first round, and then the best.
func (e *entrant) candidates() []string {
	if e.result.Client != "" {
		return []string{e.result.Client}
	}
	return e.clients(e.load)
}

func (e *entrant) disconnect() {
	if e.session != nil {
		for client := range e.session.workers {
			e.session.disconnect(client)
		}
	}
}

// prepare creates a topic, connects the producers, and warms up clients and servers for a fifth of a turn. Durable and latency
// rows get a whole turn, in which Kafka compiles more of its request path and Whippet creates its journal.
func (c *contest) prepare(ctx context.Context, e *entrant) error {
	fraction := 5
	if c.row.load.durable || c.row.Unit == unitLatency {
		fraction = 1
	}
	start := time.Now()
	err := c.run.step(ctx, func(ctx context.Context) error {
		t, err := e.newTopic(ctx, e.load)
		if err == nil {
			e.session = &session{load: e.load, topic: t, workers: map[string][]*worker{}}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}
	if e.load.partitions > 1 {
		c.progress(e, fmt.Sprintf("created %d partitions in %.1f s", e.load.partitions, time.Since(start).Seconds()))
	}
	for _, client := range e.candidates() {
		if err := c.run.step(ctx, func(ctx context.Context) error { return e.session.connect(ctx, client) }); err != nil {
			return fmt.Errorf("first sends (%s): %w", client, err)
		}
		if _, err := c.drive(ctx, e, client, fraction); err != nil {
			return fmt.Errorf("warm up (%s): %w", client, err)
		}
	}
	return nil
}

// drive runs the load for 1/fraction of a turn.
func (c *contest) drive(ctx context.Context, e *entrant, client string, fraction int) (o outcome, err error) {
	duration, cpu := c.run.duration/time.Duration(fraction), func() time.Duration { return e.nodes().cpu() + ownCPU() }
	err = c.run.step(ctx, func(ctx context.Context) (err error) {
		if e.load.consume {
			o, err = e.session.consume(ctx, duration, cpu)
		} else {
			o, err = e.session.produce(ctx, client, duration, c.run.megabytes*1e6/fraction, cpu)
		}
		return err
	})
	return o, err
}

// takeTurn measures an entrant's clients, and verifies the topic.
func (c *contest) takeTurn(ctx context.Context, e *entrant) error {
	for _, client := range e.candidates() {
		runtime.GC()
		syscall.Sync() // so that no system pays for the writeback of an earlier turn
		flushes, background, start := deviceFlushes(c.run.dir), c.otherCPU(e), time.Now()
		o, err := c.drive(ctx, e, client, 1)
		if err != nil {
			return fmt.Errorf("%s: %w", client, err)
		}
		f := figure{
			Value: float64(o.messages) / o.elapsed.Seconds(), CPU: each(o.cpu, o.messages),
			Flushes:    float64(deviceFlushes(c.run.dir)-flushes) / float64(o.messages/e.load.batch),
			Background: (c.otherCPU(e) - background).Seconds() / time.Since(start).Seconds(),
		}
		if c.row.Unit == unitLatency {
			f.Value = median(o.latencies)
		}
		e.result.add(client, f, c.row.Unit)
		c.progress(e, fmt.Sprintf("%s: %.0f %s, %.2f µs of CPU; other servers: %.2f cores", client, f.Value, c.row.Unit, f.CPU, f.Background))
	}
	before := e.session.verified
	err := c.run.step(ctx, e.session.verify)
	e.result.Acknowledged += e.session.verified - before
	return err
}

// otherCPU returns the CPU time of the clusters that wait during an entrant's turn.
func (c *contest) otherCPU(e *entrant) (total time.Duration) {
	seen := map[*deployment]bool{e.deployment: true}
	for _, other := range c.entrants {
		if !seen[other.deployment] && other.err == nil {
			seen[other.deployment] = true
			total += other.nodes().cpu()
		}
	}
	return total
}

// removeTopics deletes the topics of entrants, and waits until the disk space is free.
func (c *contest) removeTopics(ctx context.Context, entrants ...*entrant) {
	var removed []*entrant
	for _, e := range entrants {
		if e.session == nil || ctx.Err() != nil {
			continue
		}
		e.disconnect()
		if c.run.succeeded(ctx, c.title(e)+": delete the topic", c.run.step(ctx, e.session.topic.remove)) {
			removed = append(removed, e)
		}
		e.session = nil
	}
	for _, e := range removed {
		e.nodes().awaitRemoval(ctx, e.diskUse)
	}
}
