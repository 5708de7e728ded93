package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// makers is how many connections make things at a time.
const makers = 16

// make has a node make n things, over several connections.
func (c *NodeCost) make(ctx context.Context, t Target, what string, n int, one func(ctx context.Context, conn *client.Client,
	i int) error) error {
	say(c.Progress, "creating %d %s", n, what)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	var next atomic.Int64
	for range makers {
		wg.Go(func() {
			conn, err := dialTarget(ctx, t)
			if err != nil {
				cancel(err)
				return
			}
			defer func() { _ = conn.Close() }() // all answers are in
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := one(ctx, conn, i); err != nil {
					cancel(fmt.Errorf("create %s: %w", what, err))
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

func dialTarget(ctx context.Context, t Target) (*client.Client, error) {
	conn, err := client.New(t.Options)
	if err != nil {
		return nil, err
	}
	if err := conn.Connect(ctx); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// topicsOfStream is how many topics go into one stream.
const topicsOfStream = 1000

// place returns the stream and the topic for an index.
func place(i int) (stream, topic string) {
	return fmt.Sprintf("s%d", i/topicsOfStream), fmt.Sprintf("t%d", i)
}

// makeTopics creates topics and users on a node, and measures the cost of their permissions.
func (c *NodeCost) makeTopics(ctx context.Context, t Target) (ready, error) {
	err := c.makeUsersAndTopics(ctx, t, c.Topics/10, c.Topics)
	if err == nil {
		c.rights, err = c.comparePermissions(ctx, t, c.Topics)
	}
	if err != nil {
		return nil, err
	}
	return c.lastTopic(ctx, t, c.Topics-1)
}

// Polls that are compared, in turns, since the speed of a machine drifts.
const (
	permissionRounds = 6
	permissionPolls  = 20 // for each topic
)

// comparePermissions returns the server CPU time of polls by a user with permissions on many topics, relative to polls by root.
func (c *NodeCost) comparePermissions(ctx context.Context, t Target, topics int) (ratio float64, err error) {
	topics = min(topics, topicsOfStream)
	stream, topic := place(topics / 3)
	root, err := dialTarget(ctx, t)
	if err != nil {
		return 0, err
	}
	defer func() { _ = root.Close() }() // all answers are in
	rights := wire.StreamPermissions{}
	details, err := root.Stream(ctx, stream)
	if err != nil {
		return 0, err
	}
	rights.StreamID = details.ID
	for i := range topics {
		rights.Topics = append(rights.Topics, wire.TopicPermissions{TopicID: uint32(i), PollMessages: true})
	}
	_, err = root.CreateUser(ctx, wire.CreateUser{
		Username: "reader", Password: "secret", Status: wire.UserActive,
		Permissions: &wire.Permissions{Streams: []wire.StreamPermissions{rights}},
	})
	if err != nil {
		return 0, err
	}
	t.Options.Username, t.Options.Password = "reader", "secret"
	reader, err := dialTarget(ctx, t)
	if err != nil {
		return 0, err
	}
	defer func() { _ = reader.Close() }() // all answers are in
	// There has to be something to read: the server holds back the answers to a connection that gets nothing but empty ones.
	if _, err := root.Send(ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: []byte("x")}); err != nil {
		return 0, err
	}
	say(c.Progress, "polling with permissions on %d topics", topics)
	var cpu [2]float64
	for i := range 2 * permissionRounds {
		before, err := ReadUsage(t.PID)
		if err != nil {
			return 0, err
		}
		for range permissionPolls * topics {
			polled, err := []*client.Client{root, reader}[i%2].Poll(ctx, client.PollRequest{Stream: stream, Topic: topic, Strategy: wire.FromFirst(),
				Count: 1})
			if err != nil {
				return 0, err
			}
			polled.Release()
		}
		after, err := ReadUsage(t.PID)
		if err != nil {
			return 0, err
		}
		cpu[i%2] += after.CPUSeconds - before.CPUSeconds
	}
	return cpu[1] / max(cpu[0], 1./clockTicks), nil
}

// makeGroups puts consumer groups into a node, a hundred to a topic.
func (c *NodeCost) makeGroups(ctx context.Context, t Target) (ready, error) {
	topics := (c.Groups + 99) / 100
	if err := c.makeUsersAndTopics(ctx, t, 0, topics); err != nil {
		return nil, err
	}
	err := c.make(ctx, t, "consumer groups", c.Groups, func(ctx context.Context, conn *client.Client, i int) error {
		stream, topic := place(i / 100)
		_, err := conn.CreateConsumerGroup(ctx, stream, topic, fmt.Sprintf("g%d", i))
		return err
	})
	if err != nil {
		return nil, err
	}
	return c.lastTopic(ctx, t, topics-1)
}

// makeStreams creates the streams that place names for a number of topics.
func (c *NodeCost) makeStreams(ctx context.Context, t Target, topics int) error {
	return c.make(ctx, t, "streams", (topics-1)/topicsOfStream+1, func(ctx context.Context, conn *client.Client, i int) error {
		stream, _ := place(i * topicsOfStream)
		_, err := conn.CreateStream(ctx, stream)
		return err
	})
}

func (c *NodeCost) makeUsersAndTopics(ctx context.Context, t Target, users, topics int) error {
	if err := c.makeStreams(ctx, t, topics); err != nil {
		return err
	}
	err := c.make(ctx, t, "users", users, func(ctx context.Context, conn *client.Client, i int) error {
		_, err := conn.CreateUser(ctx, wire.CreateUser{Username: fmt.Sprintf("user%d", i), Password: "secret", Status: wire.UserActive,
			Permissions: &wire.Permissions{}})
		return err
	})
	if err != nil {
		return err
	}
	return c.make(ctx, t, "topics", topics, func(ctx context.Context, conn *client.Client, i int) error {
		stream, topic := place(i)
		_, err := conn.CreateTopic(ctx, stream, topic, client.TopicConfig{Partitions: 1})
		return err
	})
}

// lastTopic puts a message into a topic, and waits for it after a restart.
func (c *NodeCost) lastTopic(ctx context.Context, t Target, i int) (ready, error) {
	stream, topic := place(i)
	err := c.make(ctx, t, "message", 1, func(ctx context.Context, conn *client.Client, _ int) error {
		_, err := conn.Send(ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: []byte("x")})
		return err
	})
	return func(ctx context.Context, t Target, begin time.Time) (time.Duration, error) {
		conn, err := dialTarget(ctx, t)
		if err != nil {
			return 0, err
		}
		defer func() { _ = conn.Close() }() // all answers are in
		for {
			polled, err := conn.Poll(ctx, client.PollRequest{Stream: stream, Topic: topic, Strategy: wire.FromFirst(), Count: 1})
			if err != nil || polled.Count > 0 {
				return time.Since(begin), err
			}
		}
	}, err
}
