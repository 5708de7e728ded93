package client

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// KafkaTopics returns all topics that the user may read or write, sorted by their Kafka names, without configs and partitions.
// Whippet servers only.
func (c *Client) KafkaTopics(ctx context.Context) ([]wire.KafkaTopic, error) {
	reply, err := get(ctx, c, &wire.GetKafkaTopics{}, new(wire.KafkaTopics))
	if err != nil {
		return nil, err
	}
	return reply.Topics, nil
}

// KafkaTopic finds a topic by its Kafka name. The result has the stream and topic names that the other methods take, and no configs or
// partitions. Whippet servers only.
func (c *Client) KafkaTopic(ctx context.Context, name string) (*wire.KafkaTopic, error) {
	return c.kafkaTopic(ctx, &wire.GetKafkaTopics{Select: wire.SelectByKafkaName, Name: name})
}

// DescribeKafkaTopic is like [Client.KafkaTopic], and adds the topic's configs and partitions.
func (c *Client) DescribeKafkaTopic(ctx context.Context, name string) (*wire.KafkaTopic, error) {
	return c.kafkaTopic(ctx, &wire.GetKafkaTopics{Select: wire.SelectByKafkaName, Name: name, Configs: true, Partitions: true})
}

// KafkaTopicOf returns the Kafka name and the configs of a topic of a stream. Whippet servers only.
func (c *Client) KafkaTopicOf(ctx context.Context, stream, topic string) (*wire.KafkaTopic, error) {
	return c.kafkaTopic(ctx, &wire.GetKafkaTopics{Select: wire.SelectByStream, Stream: ident(stream), Topic: ident(topic), Configs: true})
}

func (c *Client) kafkaTopic(ctx context.Context, req *wire.GetKafkaTopics) (*wire.KafkaTopic, error) {
	reply, err := get(ctx, c, req, new(wire.KafkaTopics))
	if err != nil {
		return nil, err
	}
	if len(reply.Topics) != 1 {
		return nil, fmt.Errorf("%v: the reply has %d topics, expected one", req.Code(), len(reply.Topics))
	}
	return &reply.Topics[0], nil
}

// ConfigureKafkaTopic creates a topic by its Kafka name, or changes its configs. An invalid request fails with a [*wire.Refusal].
// Whippet servers only.
func (c *Client) ConfigureKafkaTopic(ctx context.Context, req wire.ConfigureKafkaTopic) (*wire.KafkaTopic, error) {
	reply, err := get(ctx, c, &req, new(wire.KafkaTopicChange))
	if err == nil {
		err = reply.Refusal.Err()
	}
	if err != nil {
		return nil, err
	}
	return &reply.Topic, nil
}

// DeleteRecords deletes the records of a partition below an offset, or all with [wire.EndOffset], and returns the new start offset. name
// is the topic's Kafka name. Consumers that have not read the records do not prevent it. Whippet servers only.
func (c *Client) DeleteRecords(ctx context.Context, name string, partition uint32, before uint64) (uint64, error) {
	reply, err := get(ctx, c, &wire.DeleteRecords{Name: name, Partition: partition, Before: before}, new(wire.DeletedRecords))
	if err != nil {
		return 0, err
	}
	return reply.Start, reply.Refusal.Err()
}

// ClusterInfo returns Kafka's cluster ID and the nodes with their broker IDs, racks and addresses. The request may add the health of
// the partitions, or the configuration and disk use of one node. Whippet servers only.
func (c *Client) ClusterInfo(ctx context.Context, req wire.GetClusterInfo) (*wire.ClusterInfo, error) {
	return get(ctx, c, &req, new(wire.ClusterInfo))
}

// KafkaTopicsWithRetention is [Client.KafkaTopics] with the names and values of the configs cleanup.policy, retention.ms and
// retention.bytes, and of the option max_topic_size; -1 means unlimited. A topic has no Configs if the user may not describe them.
func (c *Client) KafkaTopicsWithRetention(ctx context.Context) ([]wire.KafkaTopic, error) {
	reply, err := get(ctx, c, &wire.GetKafkaTopics{Configs: true}, new(wire.KafkaTopics))
	if err != nil {
		return nil, err
	}
	return reply.Topics, nil
}
