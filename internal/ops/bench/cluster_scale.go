package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// scaleRun takes a cluster with many partitions and default settings through the loss and the return of a node.
type scaleRun struct {
	*fixture
	layout  NodeCost
	writes  int // acknowledged messages of each partition
	metrics []Metric
}

func (c *ClusterSuite) scale(ctx context.Context) ([]Metric, error) {
	r := scaleRun{layout: NodeCost{
		Partitions: c.Partitions, TopicPartitions: wire.MaxPartitionsPerRequest, Idle: 5 * c.Length, Progress: c.Progress,
	}}
	err := c.with(ctx, "", func(x *fixture) error {
		r.fixture = x
		for _, n := range x.cluster.Nodes() {
			defer n.Kill() // a graceful shutdown would flush files that are about to be deleted
		}
		return r.run(ctx)
	})
	return r.metrics, err
}

func (r *scaleRun) run(ctx context.Context) error {
	leader, err := r.leader(ctx)
	if err != nil {
		return err
	}
	victim := r.cluster.Nodes()[leader]
	create := func(ctx context.Context) error { return r.layout.makePartitions(ctx, r.target()) }
	kill := func(context.Context) error { victim.Kill(); return nil }
	for _, phase := range []func(context.Context) error{
		r.timed("creation, until all replicas run", create, r.awaitFollowers),
		r.timed("one write to each", r.write),
		r.idle("idle"),
		r.timed("a node is killed, until each has taken a write", kill, r.write),
		r.timed("reading all writes back", r.verify),
		r.idle("idle without that node"),
		r.timed("it restarts, until it has caught up", victim.Relaunch, r.awaitFollowers),
	} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *scaleRun) report(what string, value float64, unit string) {
	m := Metric{What: fmt.Sprintf("%d partitions: %s", r.layout.Partitions, what), Value: value, Unit: unit}
	r.metrics = append(r.metrics, m)
	say(r.layout.Progress, "  %s: %s", m.What, m.text())
}

// timed returns a phase that reports the duration of its steps.
func (r *scaleRun) timed(what string, steps ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		begin := time.Now()
		for _, step := range steps {
			if err := step(ctx); err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
		}
		r.report(what, time.Since(begin).Seconds(), "s")
		return nil
	}
}

// idle returns a phase that reports the highest usage of any node.
func (r *scaleRun) idle(what string) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := pause(ctx, min(settleTime, 3*r.layout.Idle)); err != nil {
			return err
		}
		nodes := r.target().Nodes
		before := usages(nodes)
		if err := pause(ctx, r.layout.Idle); err != nil {
			return err
		}
		var most Usage
		for i, u := range usages(nodes) {
			most.CPUSeconds = max(most.CPUSeconds, u.since(before[i]).CPUSeconds)
			most.Resident, most.PeakResident = max(most.Resident, u.Resident), max(most.PeakResident, u.PeakResident)
		}
		r.report(what+", CPU of a node", 100*most.CPUSeconds/r.layout.Idle.Seconds(), "% of a core")
		r.report(what+", its memory", float64(most.Resident), "B")
		r.report(what+", its peak memory so far", float64(most.PeakResident), "B")
		return nil
	}
}

func scalePayload(topic string, partition uint32, write int) string {
	return fmt.Sprintf("%s/%d/%d", topic, partition, write)
}

// write sends a message to each partition. Only the client retries, so a request timeout ends the run.
func (r *scaleRun) write(ctx context.Context) error {
	defer func() { r.writes++ }()
	return r.layout.forEvery(ctx, 1, func(ctx context.Context, stream, topic string, partition uint32) error {
		m := client.Message{Payload: []byte(scalePayload(topic, partition, r.writes))}
		_, err := r.admin.Send(ctx, stream, topic, wire.PartitionID(partition), m)
		return err
	})
}

// verify checks that each partition has exactly the acknowledged messages.
func (r *scaleRun) verify(ctx context.Context) error {
	return r.layout.forEvery(ctx, 1, func(ctx context.Context, stream, topic string, partition uint32) error {
		q := client.PollRequest{Stream: stream, Topic: topic, Partition: partition, Strategy: wire.FromFirst(), Count: uint32(r.writes + 1)}
		polled, err := r.admin.Poll(ctx, q)
		if err != nil {
			return err
		}
		defer polled.Release()
		var got, want []string
		for m := range polled.Messages() {
			got = append(got, string(m.Payload))
		}
		for write := range r.writes {
			want = append(want, scalePayload(topic, partition, write))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("read %q, but %q was acknowledged", got, want)
		}
		return nil
	})
}
