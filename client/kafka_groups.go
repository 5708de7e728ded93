package client

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// KafkaGroup returns the state and the members of a consumer group of Kafka clients, with their partitions of a topic.
// [Client.KafkaGroupLags] returns its offsets. Whippet servers only.
func (c *Client) KafkaGroup(ctx context.Context, stream, topic, group string) (*wire.KafkaGroup, error) {
	return get(ctx, c, &wire.GetKafkaGroup{Group: kafkaGroupRef(stream, topic, group)}, new(wire.KafkaGroup))
}

// SetKafkaOffsets commits offsets of a Kafka group, all or none, and creates the group if necessary. It fails with
// [wire.ErrConsumerGroupPartitionNotOwned] while the group has members. Whippet servers only.
func (c *Client) SetKafkaOffsets(ctx context.Context, stream, topic, group string, offsets []wire.KafkaOffset) error {
	_, err := c.read(ctx, &wire.SetKafkaOffsets{Group: kafkaGroupRef(stream, topic, group), Offsets: offsets}, needSession)
	return err
}

// DeleteKafkaGroup deletes the offsets that a Kafka group has in a topic, and the group unless it has offsets in other topics. It fails
// with [wire.ErrConsumerGroupPartitionNotOwned] while the group has members. Whippet servers only.
func (c *Client) DeleteKafkaGroup(ctx context.Context, stream, topic, group string) error {
	_, err := c.read(ctx, &wire.DeleteKafkaGroup{Group: kafkaGroupRef(stream, topic, group)}, needSession)
	return err
}

func kafkaGroupRef(stream, topic, group string) wire.KafkaGroupRef {
	return wire.KafkaGroupRef{Stream: ident(stream), Topic: ident(topic), Name: group}
}
