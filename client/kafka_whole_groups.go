package client

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// KafkaGroups lists the consumer groups of Kafka clients that the user may use, without their members and offsets. If a coordinator
// cannot be reached, it returns the other groups with an error that wraps [wire.ErrTransientNotAccepted]. Whippet servers only.
func (c *Client) KafkaGroups(ctx context.Context) ([]wire.KafkaGroupDetails, error) {
	list, err := get(ctx, c, &wire.DescribeKafkaGroups{}, new(wire.KafkaGroups))
	if err != nil {
		return nil, err
	}
	if list.Incomplete {
		err = &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: "a group coordinator is unavailable, so groups may be missing"}
	}
	return list.Groups, err
}

// DescribeKafkaGroup returns a Kafka group with its members, and its offsets and lag in all topics. It fails with
// [wire.ErrConsumerGroupNameNotFound] if there is none. Whippet servers only.
func (c *Client) DescribeKafkaGroup(ctx context.Context, group string) (*wire.KafkaGroupDetails, error) {
	if group == "" {
		return nil, wire.ErrInvalidConsumerGroupName
	}
	list, err := get(ctx, c, &wire.DescribeKafkaGroups{Name: group}, new(wire.KafkaGroups))
	if err != nil {
		return nil, err
	}
	if len(list.Groups) != 1 {
		return nil, fmt.Errorf("DescribeKafkaGroups: the reply has %d groups: %w", len(list.Groups), wire.ErrInvalidCommand)
	}
	return &list.Groups[0], nil
}

// SeekKafkaGroup moves a Kafka group in all selected partitions or in none, and creates it if necessary. A refusal is a
// [*wire.Refusal], which wraps [wire.ErrConsumerGroupPartitionNotOwned] if the group has members. Whippet servers only.
func (c *Client) SeekKafkaGroup(ctx context.Context, seek wire.SeekKafkaGroup) (*wire.KafkaGroupChange, error) {
	if command.EffectOf(&seek).Repeatable() {
		return c.changeKafkaGroup(ctx, &seek)
	}
	// The target is resolved once and committed as absolute offsets, which can be repeated after an unknown outcome.
	seek.DryRun = true
	plan, err := c.changeKafkaGroup(ctx, &seek)
	if err != nil {
		return nil, err
	}
	commit := &wire.SeekKafkaGroup{Name: seek.Name, To: wire.SeekOffsets}
	for _, o := range plan.Offsets {
		commit.Offsets = append(commit.Offsets, o.KafkaPosition)
	}
	committed, err := c.changeKafkaGroup(ctx, commit)
	if err != nil {
		return nil, err
	}
	for _, o := range committed.Offsets {
		if !o.Clamped {
			continue
		}
		for i := range plan.Offsets { // the log start has passed the target meanwhile
			if planned := &plan.Offsets[i]; planned.Topic == o.Topic && planned.PartitionID == o.PartitionID {
				planned.Offset, planned.Clamped = o.Offset, true
			}
		}
	}
	plan.MembersCount = 0
	return plan, nil
}

// RemoveKafkaGroup deletes a Kafka group without members, with its offsets in all topics. Its errors are those of
// [Client.SeekKafkaGroup]. Whippet servers only.
func (c *Client) RemoveKafkaGroup(ctx context.Context, group string) error {
	_, err := c.changeKafkaGroup(ctx, &wire.RemoveKafkaGroup{Name: group})
	return err
}

// RemoveKafkaOffsets deletes a Kafka group's offsets in topics to which no member subscribes, and returns them. Its errors are those of
// [Client.SeekKafkaGroup]. Whippet servers only.
func (c *Client) RemoveKafkaOffsets(ctx context.Context, group string, topics ...wire.KafkaPartitions) (*wire.KafkaGroupChange, error) {
	return c.changeKafkaGroup(ctx, &wire.RemoveKafkaGroup{Name: group, OffsetsOnly: true, Topics: topics})
}

func (c *Client) changeKafkaGroup(ctx context.Context, req wire.Request) (*wire.KafkaGroupChange, error) {
	change, err := get(ctx, c, req, new(wire.KafkaGroupChange))
	if err == nil {
		err = change.Err()
	}
	if err != nil {
		return nil, err
	}
	return change, nil
}
