package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// The offset commands read and write a Kafka group's offset as Kafka's tools do: it is that of the next message to read.

func (a offsetArgs) kafka() bool { return consumerKinds[a.Kind] == wire.ConsumerKafkaGroup }

// kafkaOffset returns the committed offset of a Kafka group, or client.ErrNotFound.
func (a offsetArgs) kafkaOffset(inv *invocation, conn *client.Client) (*wire.OffsetReply, error) {
	lags, err := conn.KafkaGroupLags(inv.ctx, a.Stream.name(), a.Topic.name())
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(lags, func(l wire.Lag) bool { return l.Name == a.Consumer.text && l.PartitionID == a.Partition && l.Stored })
	if i < 0 {
		return nil, client.ErrNotFound
	}
	return &wire.OffsetReply{PartitionID: a.Partition, CurrentOffset: max(lags[i].End, 1) - 1, StoredOffset: lags[i].Offset}, nil
}

func (a offsetArgs) setKafkaOffset(inv *invocation, conn *client.Client, offset uint64) error {
	end, err := endOf(inv.ctx, conn, a.topicArgs, a.Partition)
	if err != nil {
		return err
	}
	if offset > end {
		return fmt.Errorf("offset %d is past the end offset %d: %w", offset, end, wire.ErrInvalidOffset)
	}
	return setKafkaPositions(inv.ctx, conn, a.topicArgs, a.Consumer.text, []nextView{{a.Partition, offset}})
}

func (a offsetArgs) deleteKafkaOffset(inv *invocation, conn *client.Client) error {
	name, err := kafkaNameOf(inv, conn, a.topicArgs)
	if err != nil {
		return err
	}
	change, err := conn.RemoveKafkaOffsets(inv.ctx, a.Consumer.text, wire.KafkaPartitions{Topic: name, Partitions: []uint32{a.Partition}})
	if refusal, refused := errors.AsType[*wire.Refusal](err); refused {
		return errors.New(refusal.Reason)
	}
	if err == nil && len(change.Offsets) == 0 {
		return wire.ErrConsumerOffsetNotFound
	}
	return needsKafkaNames(err)
}

// kafkaNameOf returns the Kafka name of a topic.
func kafkaNameOf(inv *invocation, conn *client.Client, t topicArgs) (string, error) {
	all, err := conn.KafkaTopics(inv.ctx)
	if err != nil {
		return "", needsKafkaNames(err)
	}
	for _, k := range all {
		if t.Stream.denotes(k.StreamID, k.Stream) && t.Topic.denotes(k.TopicID, k.Topic) {
			return k.Name, nil
		}
	}
	return "", wire.ErrTopicIdNotFound
}
