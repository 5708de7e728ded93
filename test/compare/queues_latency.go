package main

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// latencyTurn is how many messages a receiver gets in a row. Turns are short, because the speed of a shared machine varies by the second.
const latencyTurn = 50

// receiver passes the payloads of a topic to handle until ctx ends.
type receiver func(ctx context.Context, c *client.Client, topic string, handle func([]byte)) error

func receiveFromQueue(ctx context.Context, c *client.Client, topic string, handle func([]byte)) error {
	return c.Queue(whippetStream, topic, topic, client.WithConcurrency(8)).Work(ctx, func(_ context.Context, m client.Delivery) error {
		handle(m.Payload)
		return nil
	})
}

func receiveByLongPoll(options ...client.ConsumerOption) receiver {
	return func(ctx context.Context, c *client.Client, topic string, handle func([]byte)) error {
		for m, err := range c.Consumer(whippetStream, topic, topic, options...).Messages(ctx) {
			if err != nil {
				return err
			}
			handle(m.Payload)
		}
		return nil
	}
}

// latencyEntrant is a receiver with a topic and a client of its own.
type latencyEntrant struct {
	name      string
	receive   receiver
	noRouting bool
	maxRatio  float64 // of the queue's p99 to this one's

	// Of the current round.
	topic     string
	latencies chan time.Duration
	took      []float64 // in ms

	p50, p99 []float64 // of each round
}

func (g *queueRun) compareWithLongPoll(ctx context.Context, w *whippetSystem, nodes int) {
	queue := &latencyEntrant{receive: receiveFromQueue}
	entrants := []*latencyEntrant{
		queue,
		{name: "a long poll", receive: receiveByLongPoll(), maxRatio: 1.2},
		{name: "a long poll that commits each message", receive: receiveByLongPoll(client.CommitEvery(1))},
		{name: "a worker without routing", receive: receiveFromQueue, noRouting: true},
	}
	for range g.rounds {
		if !g.succeeded(ctx, "latency", g.step(ctx, func(ctx context.Context) error { return g.measureDeliveries(ctx, w, entrants) })) {
			return
		}
	}
	for _, e := range entrants[1:] {
		title := "Send to delivery, against " + e.name
		g.addRow(ctx, nodes, "100b", metric{Name: title + ": p50", Unit: "ms"}, samples{w.name: queue.p50, otherSystem: e.p50})
		g.addRow(ctx, nodes, "100b", metric{Name: title + ": p99", Unit: "ms", Max: e.maxRatio}, samples{w.name: queue.p99, otherSystem: e.p99})
	}
}

// measureDeliveries runs one round. The first fifth of each entrant's messages is not measured.
func (g *queueRun) measureDeliveries(ctx context.Context, w *whippetSystem, entrants []*latencyEntrant) error {
	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	start := time.Now()
	for _, e := range entrants {
		created, err := w.newTopic(ctx, load{partitions: g.partitions})
		if err != nil {
			return err
		}
		c, err := w.connect(ctx, client.Options{Token: w.token, NoRouting: e.noRouting})
		if err != nil {
			return err
		}
		e.topic, e.latencies, e.took = created.(*whippetTopic).name, make(chan time.Duration, latencyTurn), nil
		receiving.Go(func() {
			defer c.Close()
			stop(e.receive(ctx, c, e.topic, func(payload []byte) {
				select {
				case e.latencies <- time.Since(start) - time.Duration(binary.LittleEndian.Uint64(payload)):
				case <-ctx.Done():
				}
			}))
		})
	}
	for range max(5, int(2*g.duration/g.interval/latencyTurn)) {
		for _, e := range entrants {
			if err := g.sendLatencyTurn(ctx, w, e, start); err != nil {
				stop(err)
				return context.Cause(ctx)
			}
		}
	}
	for _, e := range entrants {
		took := slices.Sorted(slices.Values(e.took[len(e.took)/5:]))
		e.p50, e.p99 = append(e.p50, took[len(took)/2]), append(e.p99, took[len(took)*99/100])
	}
	return nil
}

// sendLatencyTurn sends single messages to the partitions in rotation, each with the time since start, and waits until all have arrived.
func (g *queueRun) sendLatencyTurn(ctx context.Context, w *whippetSystem, e *latencyEntrant, start time.Time) error {
	tick, m := time.Tick(g.interval), client.Message{Payload: slices.Clone(queuePayload)}
	for i := range latencyTurn {
		<-tick
		binary.LittleEndian.PutUint64(m.Payload, uint64(time.Since(start)))
		if _, err := w.root.Send(ctx, whippetStream, e.topic, wire.PartitionID(uint32(i%g.partitions)), m); err != nil {
			return err
		}
	}
	for range latencyTurn {
		select {
		case d := <-e.latencies:
			e.took = append(e.took, d.Seconds()*1000)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
