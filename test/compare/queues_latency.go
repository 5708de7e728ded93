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

// latencyInterval is the time between two sends of the latency measurement.
const latencyInterval = 2 * time.Millisecond

// receiver passes the payloads of a topic to handle until ctx ends.
type receiver func(ctx context.Context, c *client.Client, topic string, handle func([]byte)) error

func receiveFromQueue(ctx context.Context, c *client.Client, topic string, handle func([]byte)) error {
	return c.Queue(whippetStream, topic, topic, client.WithConcurrency(8)).Work(ctx, func(_ context.Context, m client.Delivery) error {
		handle(m.Payload)
		return nil
	})
}

func receiveByLongPoll(ctx context.Context, c *client.Client, topic string, handle func([]byte)) error {
	for m, err := range c.Consumer(whippetStream, topic, topic).Messages(ctx) {
		if err != nil {
			return err
		}
		handle(m.Payload)
	}
	return nil
}

func (g *queueRun) compareWithLongPoll(ctx context.Context, w *whippetSystem, nodes int) {
	receivers, p50, p99 := map[string]receiver{w.name: receiveFromQueue, otherSystem: receiveByLongPoll}, samples{}, samples{}
	inTurns(ctx, g.rounds, []string{w.name, otherSystem}, func(column string) bool {
		return g.succeeded(ctx, "latency", g.step(ctx, func(ctx context.Context) error {
			took, err := g.measureDeliveries(ctx, w, receivers[column])
			if err == nil {
				p50[column], p99[column] = append(p50[column], took[len(took)/2]), append(p99[column], took[len(took)*99/100])
			}
			return err
		}))
	})
	g.addRow(ctx, nodes, "100b", metric{Name: "Send to delivery, against a long poll: p50", Unit: "ms"}, p50)
	g.addRow(ctx, nodes, "100b", metric{Name: "Send to delivery, against a long poll: p99", Unit: "ms", Max: 1.5}, p99)
}

// measureDeliveries sends single messages to the partitions in rotation, and returns their latencies in ms, sorted. The first fifth is
// not measured.
func (g *queueRun) measureDeliveries(ctx context.Context, w *whippetSystem, receive receiver) (took []float64, _ error) {
	created, err := w.newTopic(ctx, load{partitions: g.partitions})
	if err != nil {
		return nil, err
	}
	t := created.(*whippetTopic)
	c, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	start, messages := time.Now(), max(100, int(2*g.duration/latencyInterval))
	latencies := make(chan time.Duration, messages)
	receiving.Go(func() {
		stop(receive(ctx, c, t.name, func(payload []byte) {
			select {
			case latencies <- time.Since(start) - time.Duration(binary.LittleEndian.Uint64(payload)):
			case <-ctx.Done():
			}
		}))
	})
	tick, m := time.Tick(latencyInterval), client.Message{Payload: slices.Clone(queuePayload)}
	for i := range messages {
		<-tick
		binary.LittleEndian.PutUint64(m.Payload, uint64(time.Since(start)))
		if _, err := w.root.Send(ctx, whippetStream, t.name, wire.PartitionID(uint32(i%g.partitions)), m); err != nil {
			stop(err)
			return nil, context.Cause(ctx)
		}
	}
	for range messages {
		select {
		case d := <-latencies:
			took = append(took, d.Seconds()*1000)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return slices.Sorted(slices.Values(took[messages/5:])), nil
}
