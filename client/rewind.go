package client

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/wire"
)

// RewindConsumerOffset moves a consumer before the oldest message of a partition. Unlike after DeleteConsumerOffset, retention keeps
// the messages until the consumer has read them. Servers that cannot store this position delete the offset.
func (c *Client) RewindConsumerOffset(ctx context.Context, consumer wire.Consumer, stream, topic string, partition uint32) error {
	return c.rewindOffset(ctx, consumer, ident(stream), ident(topic), partition)
}

func (c *Client) rewindOffset(ctx context.Context, consumer wire.Consumer, s, t wire.Identifier, partition uint32) error {
	err := c.progress(ctx, consumer, s, t, partition, &wire.DeleteConsumerOffset{
		Consumer: consumer, Stream: s, Topic: t, Partition: wire.SomePartition(partition), Ack: wire.AckQuorum, Rewind: true,
	})
	if errors.Is(err, wire.ErrConsumerOffsetNotFound) {
		return nil // such a server had nothing to delete
	}
	return err
}
