package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// pollCount is how many messages a poll of the harness asks for.
const pollCount = 5000

// ReadLog reads a partition from its first message to its last as one node has it, with polls that name no group and
// store no offset. It waits until the node has at least the offsets below atLeast. A node without a replica reads the primary's.
func ReadLog(ctx context.Context, n *Node, stream, topic wire.Identifier, partition uint32, atLeast uint64) ([]Logged, error) {
	return readLog(ctx, n.Name, n.Call, Partition{stream, topic, partition}, atLeast)
}

type caller func(context.Context, wire.Request, wire.Reply) error

// readLog gives each poll its own deadline, so that the size of the log and the speed of the machine do not matter.
func readLog(ctx context.Context, node string, call caller, p Partition, atLeast uint64) ([]Logged, error) {
	var log []Logged
	what := fmt.Sprintf("%s to have the offsets of partition %d below %d", node, p.ID, atLeast)
	for next := uint64(0); ; next = log[len(log)-1].Offset + 1 {
		var reply wire.PolledMessages
		err := Until(ctx, Patience, what, func(ctx context.Context) error {
			reply = wire.PolledMessages{}
			err := call(ctx, pollRequest(p, next), &reply)
			if err == nil && reply.Count == 0 && next < atLeast {
				return fmt.Errorf("it has them to %d, current offset %d", next, reply.CurrentOffset)
			}
			return err
		})
		if err != nil || reply.Count == 0 {
			return log, err
		}
		for m := range reply.Messages() {
			log = append(log, Logged{Offset: m.Offset, ID: m.ID, Payload: m.Payload})
		}
	}
}

func pollRequest(p Partition, offset uint64) *wire.PollMessages {
	return &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: p.Stream, Topic: p.Topic, Partition: wire.SomePartition(p.ID),
		Strategy: wire.FromOffset(offset), Count: pollCount,
	}
}

// Verify compares every partition that was sent to with the history, as each running node with a replica has it. The error
// joins what every node has wrong.
func (c *Checker) Verify(ctx context.Context, cluster *Cluster, stream, topic wire.Identifier) error {
	var errs []error
	compared := map[uint32]bool{}
	for _, n := range cluster.Nodes() {
		if !n.Running() || n.Paused() {
			continue
		}
		absent, err := n.absentReplicas(ctx, stream, topic)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, p := range c.Partitions() {
			if absent[p] && len(cluster.Nodes()) > 1 { // a standalone node does not go by the name that the harness gives it
				continue // the node would pass the polls on to the primary, which proves nothing
			}
			compared[p] = true
			log, err := ReadLog(ctx, n, stream, topic, p, c.acknowledged(p))
			if err != nil {
				errs = append(errs, err)
				continue
			}
			if err := c.Check(p, log); err != nil {
				errs = append(errs, fmt.Errorf("partition %d on %s: %w", p, n.Name, err))
			}
		}
	}
	for _, p := range c.Partitions() {
		if !compared[p] {
			errs = append(errs, fmt.Errorf("partition %d: no running node has a replica", p))
		}
	}
	return errors.Join(errs...)
}

// absentReplicas returns the partitions of a topic of which the node has no complete replica.
func (n *Node) absentReplicas(ctx context.Context, stream, topic wire.Identifier) (map[uint32]bool, error) {
	var placement wire.TopicPlacement
	err := Until(ctx, Patience, n.Name+" to describe the placement of the topic", func(ctx context.Context) error {
		err := n.Call(ctx, &wire.GetTopicPlacement{Stream: stream, Topic: topic}, &placement)
		if errors.Is(err, wire.ErrInvalidCommand) || errors.Is(err, wire.ErrFeatureUnavailable) {
			return nil // an older release, which has every partition
		}
		return err
	})
	absent := map[uint32]bool{}
	for _, p := range placement.Partitions {
		absent[p.ID] = !slices.Contains(p.Replicas, n.Name) || slices.Contains(p.Adding, n.Name) || slices.Contains(p.Removing, n.Name)
	}
	return absent, err
}

// MustVerify is Verify for a test.
func (c *Checker) MustVerify(t testing.TB, cluster *Cluster, stream, topic wire.Identifier) {
	t.Helper()
	if err := c.Verify(t.Context(), cluster, stream, topic); err != nil {
		t.Errorf("what was acknowledged and what is in the logs differ:\n%v\nsends without acknowledgement:\n%s", err, c.Failures(20))
	}
	t.Logf("history: %s", c.Summarise(nil))
}
