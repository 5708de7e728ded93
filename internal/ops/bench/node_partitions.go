package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// partitionsCost is what a node with many partitions takes.
type partitionsCost struct {
	created, restarted writable
	resident, cores    float64       // while all are idle
	listings           []NodeRow     // requests that visit every partition
	polled             time.Duration // one poll of each, after the restart
	peak               float64       // resident memory of either process
	stopped            time.Duration // graceful shutdown, after each has received a message
}

// writable is how long it took until partitions had taken a message.
type writable struct {
	last time.Duration // one partition in a thousand: by default the last one of each topic
	open time.Duration // all are available: the node has reported its statistics
	all  time.Duration
	cpu  float64 // seconds of the node, until all
}

// openLimit is how long the benchmark waits for all partitions to open.
const openLimit = 10 * time.Minute

// manyPartitions gives a running node its partitions, watches them, kills it, starts it again and stops it.
func (c *NodeCost) manyPartitions(ctx context.Context, own *LocalServer, t Target) (m partitionsCost, err error) {
	empty, err := ReadUsage(t.PID)
	if err != nil {
		return m, err
	}
	begin := time.Now()
	if err := c.makePartitions(ctx, t); err != nil {
		return m, err
	}
	if m.created, err = c.timeWritable(ctx, t, begin, empty); err != nil {
		return m, err
	}
	say(c.Progress, "observing them for %v", c.Idle)
	if m.resident, m.cores, err = c.watch(ctx, t.PID); err != nil {
		return m, err
	}
	first, err := ReadUsage(t.PID)
	if err != nil {
		return m, err
	}
	say(c.Progress, "killing and restarting the node")
	own.Kill()
	begin = time.Now()
	if t, err = own.Start(ctx); err != nil {
		return m, err
	}
	if m.restarted, err = c.timeWritable(ctx, t, begin, Usage{}); err != nil {
		return m, err
	}
	say(c.Progress, "polling and listing them")
	if m.polled, err = c.timePolls(ctx, t); err != nil {
		return m, err
	}
	if m.listings, err = c.timeListings(ctx, t, own.node.Addresses()); err != nil {
		return m, err
	}
	second, err := ReadUsage(t.PID)
	if err != nil {
		return m, err
	}
	m.peak = float64(max(first.PeakResident, second.PeakResident))
	say(c.Progress, "stopping the node")
	begin = time.Now()
	err = own.node.Stop()
	m.stopped = time.Since(begin)
	return m, err
}

// locate returns the address of the partition with an index.
func (c *NodeCost) locate(i uint32) (stream, topic string, partition uint32) {
	stream, topic = place(int(i / c.TopicPartitions))
	return stream, topic, i % c.TopicPartitions
}

func (c *NodeCost) makePartitions(ctx context.Context, t Target) error {
	topics := int((c.Partitions-1)/c.TopicPartitions + 1)
	if err := c.makeStreams(ctx, t, topics); err != nil {
		return err
	}
	what := fmt.Sprintf("topics with %d partitions in total", c.Partitions)
	return c.make(ctx, t, what, topics, func(ctx context.Context, conn *client.Client, i int) error {
		stream, topic := place(i)
		n := min(c.Partitions-uint32(i)*c.TopicPartitions, c.TopicPartitions)
		const step = wire.MaxPartitionsPerRequest
		_, err := conn.CreateTopic(ctx, stream, topic, client.TopicConfig{Partitions: min(n, step)})
		for have := uint32(step); err == nil && have < n; have += step {
			err = conn.CreatePartitions(ctx, stream, topic, min(n-have, step))
		}
		return err
	})
}

// timeWritable sends to all partitions. before is the node's usage at begin.
func (c *NodeCost) timeWritable(ctx context.Context, t Target, begin time.Time, before Usage) (w writable, err error) {
	conn, err := dialTarget(ctx, t)
	if err != nil {
		return w, err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	send := func(ctx context.Context, stream, topic string, partition uint32) error {
		_, err := conn.Send(ctx, stream, topic, wire.PartitionID(partition), client.Message{Payload: make([]byte, 100)})
		return err
	}
	if err := c.forEvery(ctx, wire.MaxPartitionsPerRequest, send); err != nil {
		return w, err
	}
	w.last = time.Since(begin)
	// The node rejects the request while a partition is starting.
	for _, err = conn.Stats(ctx); errors.Is(err, wire.ErrTransientNotAccepted) && time.Since(begin) < openLimit; {
		_, err = conn.Stats(ctx)
	}
	if err != nil {
		return w, fmt.Errorf("wait for all partitions to open: %w", err)
	}
	w.open = time.Since(begin)
	if err := c.forEvery(ctx, 1, send); err != nil {
		return w, err
	}
	w.all = time.Since(begin)
	after, err := ReadUsage(t.PID)
	w.cpu = after.since(before).CPUSeconds
	return w, err
}

// timePolls reads every partition, which must have a message from before the restart and one from after it.
func (c *NodeCost) timePolls(ctx context.Context, t Target) (time.Duration, error) {
	conn, err := dialTarget(ctx, t)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	begin := time.Now()
	err = c.forEvery(ctx, 1, func(ctx context.Context, stream, topic string, partition uint32) error {
		q := client.PollRequest{Stream: stream, Topic: topic, Partition: partition, Strategy: wire.FromFirst(), Count: 2}
		polled, err := conn.Poll(ctx, q)
		if err != nil {
			return err
		}
		defer polled.Release()
		if polled.Count != 2 {
			return fmt.Errorf("a poll returned %d of 2 messages", polled.Count)
		}
		return nil
	})
	return time.Since(begin), err
}

// forEvery calls f for every nth partition, from the last one down.
func (c *NodeCost) forEvery(ctx context.Context, nth int, f func(ctx context.Context, stream, topic string, partition uint32) error) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(makers)
	for i := int(c.Partitions) - 1; i >= 0; i -= nth {
		calls.Go(func() error {
			stream, topic, partition := c.locate(uint32(i))
			if err := f(ctx, stream, topic, partition); err != nil {
				return fmt.Errorf("partition %d of %s/%s: %w", partition, stream, topic, err)
			}
			return nil
		})
	}
	return calls.Wait()
}
