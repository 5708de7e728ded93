package simulation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// positionReader returns the offset that a command moves.
type positionReader func(context.Context, *client.Client) (uint64, error)

// operateOnce runs a command while a second operator watches its effect. The probe keeps moving the end of the partition.
func (s *step) operateOnce(r *model.Relative, read positionReader, command func(context.Context, *client.Client) error) error {
	witness := s.newClient(s.node)
	defer s.closeClient(witness)
	observe := func() {
		_ = s.call(s.ctx, "witness", s.Row, connected(witness, func(ctx context.Context, c *client.Client) error { // a fault may hide it
			offset, err := read(ctx, c)
			if err != nil {
				return err
			}
			if err := s.history.Observe(r, offset); err != nil {
				s.fail(model.AtMostOnce, "%s: %v", s.Row, err)
			}
			return nil
		}))
	}
	result := make(chan error, 1)
	go func() { result <- s.operate(s.Row, command) }()
	for {
		select {
		case err := <-result:
			observe()
			return err
		case <-time.After(250 * time.Millisecond):
			observe()
		}
	}
}

func (s *step) readLogStart(ctx context.Context, c *client.Client) (uint64, error) {
	t, err := c.DescribeKafkaTopic(ctx, s.topic.kafkaName())
	if err != nil || int(s.partition) >= len(t.Partitions) || !t.Partitions[s.partition].Known {
		return 0, errors.Join(err, errNothingToDo)
	}
	return t.Partitions[s.partition].Start, nil
}

// trimToEnd uses only the Go client: Kafka's clients repeat such a request by themselves.
func trimToEnd(s *step) bool {
	if s.topic.Cleanup == model.Compacted {
		return false
	}
	r, start := s.history.Relative(model.LogStart, s.topic.partition(s.partition), 0), uint64(0)
	err := s.operateOnce(r, s.readLogStart, func(ctx context.Context, c *client.Client) (err error) {
		start, err = c.DeleteRecords(ctx, s.topic.kafkaName(), s.partition, wire.EndOffset)
		return err
	})
	if !errors.Is(err, client.ErrOutcomeUnknown) {
		s.history.Trimmed(r, start)
	}
	return mayHaveApplied(err)
}

// seekRelatively creates a Kafka group at the start of a partition, and moves it to the end or by one message.
func seekRelatively(s *step) bool {
	seek := wire.SeekKafkaGroup{
		Name: fmt.Sprint("seeker", s.Seed), To: wire.SeekStart,
		Topics: []wire.KafkaPartitions{{Topic: s.topic.kafkaName(), Partitions: []uint32{s.partition}}},
	}
	var change *wire.KafkaGroupChange
	command := func(ctx context.Context, c *client.Client) (err error) {
		change, err = c.SeekKafkaGroup(ctx, seek)
		return err
	}
	if s.operate("seek to the start", command) != nil {
		return false
	}
	if seek.To = pick(s.rng, wire.SeekEnd, wire.SeekShift); seek.To == wire.SeekShift {
		seek.Value = 1
	}
	r := s.history.Relative(model.GroupOffset, s.topic.partition(s.partition), uint64(change.Offsets[0].Offset))
	return mayHaveApplied(s.operateOnce(r, func(ctx context.Context, c *client.Client) (uint64, error) {
		g, err := c.DescribeKafkaGroup(ctx, seek.Name)
		if err != nil {
			return 0, err
		}
		for _, o := range g.Offsets {
			if o.PartitionID == s.partition && o.Committed >= 0 && o.Start >= 0 {
				r.SawLogStart(uint64(o.Start))
				return uint64(o.Committed), nil
			}
		}
		return 0, errNothingToDo
	}, command))
}

// skipBacklog creates a queue without workers, and resets it to the end.
func skipBacklog(s *step) bool {
	name, topic := fmt.Sprint("idle", s.Seed), s.topic.name
	if s.operate("create "+name, func(ctx context.Context, c *client.Client) error {
		return c.EnsureQueue(ctx, stream, topic, name, client.QueueConfig{Configs: map[string]string{wire.QueueHoldRetention: "false"}})
	}) != nil {
		return false
	}
	r := s.history.Relative(model.QueueOffset, s.topic.partition(s.partition), 0)
	return mayHaveApplied(s.operateOnce(r, func(ctx context.Context, c *client.Client) (uint64, error) {
		status, err := c.QueueStatus(ctx, stream, topic, name)
		if err != nil || int(s.partition) >= len(status.Partitions) {
			return 0, errors.Join(err, errNothingToDo)
		}
		return status.Partitions[s.partition].Start, nil
	}, func(ctx context.Context, c *client.Client) error {
		return c.ResetQueue(ctx, stream, topic, name, wire.QueuePosition{To: wire.QueueToLatest})
	}))
}
