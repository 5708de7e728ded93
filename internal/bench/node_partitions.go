package bench

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// partitionsCost is what a node with many partitions takes.
type partitionsCost struct {
	created, restarted time.Duration // until each has taken a message
	resident, cores    float64       // while all are idle
}

// manyPartitions gives a running node its partitions, watches them, kills it and starts it again.
func (c *NodeCost) manyPartitions(ctx context.Context, own *Own, t Target) (m partitionsCost, err error) {
	begin := time.Now()
	if err := c.makePartitions(ctx, t); err != nil {
		return m, err
	}
	if err := c.sendToEach(ctx, t); err != nil {
		return m, err
	}
	m.created = time.Since(begin)
	say(c.Progress, "watching them for %v", c.Idle)
	if m.resident, m.cores, err = c.watch(ctx, t.PID); err != nil {
		return m, err
	}
	say(c.Progress, "killing the node, and starting it again")
	own.Kill()
	begin = time.Now()
	if t, err = own.Start(ctx); err != nil {
		return m, err
	}
	err = c.sendToEach(ctx, t)
	m.restarted = time.Since(begin)
	return m, err
}

// topicOf is the topic that has the partition of a number.
func topicOf(i uint32) string { return fmt.Sprintf("t%d", i/wire.MaxPartitionsPerRequest) }

func (c *NodeCost) makePartitions(ctx context.Context, t Target) error {
	say(c.Progress, "making %d partitions", c.Partitions)
	conn, err := dialTarget(ctx, t)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	if _, err := conn.CreateStream(ctx, "many"); err != nil {
		return fmt.Errorf("create a stream: %w", err)
	}
	for i := uint32(0); i < c.Partitions; i += wire.MaxPartitionsPerRequest {
		n := min(c.Partitions-i, wire.MaxPartitionsPerRequest)
		if _, err := conn.CreateTopic(ctx, "many", topicOf(i), client.TopicConfig{Partitions: n}); err != nil {
			return fmt.Errorf("create %d partitions: %w", n, err)
		}
	}
	return nil
}

// sendToEach sends one message to each partition. It signs in once: that takes as long as a thousand sends.
func (c *NodeCost) sendToEach(ctx context.Context, t Target) error {
	conn, err := dialTarget(ctx, t)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	sends, ctx := errgroup.WithContext(ctx)
	sends.SetLimit(makers)
	for i := uint32(0); i < c.Partitions; i++ {
		sends.Go(func() error {
			to := wire.PartitionID(i % wire.MaxPartitionsPerRequest)
			_, err := conn.Send(ctx, "many", topicOf(i), to, client.Message{Payload: make([]byte, 100)})
			return err
		})
	}
	return sends.Wait()
}
