package groupcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// The offset commands read and write a Kafka group's offset as Kafka's tools do: it is that of the next message to read.

func (a offsetArgs) kafka() bool { return core.ConsumerKinds[a.Kind] == wire.ConsumerKafkaGroup }

// kafkaOffset returns the committed offset of a Kafka group, or client.ErrNotFound.
func (a offsetArgs) kafkaOffset(inv *core.Invocation, conn *client.Client) (*wire.OffsetReply, error) {
	lags, err := conn.KafkaGroupLags(inv.Ctx, a.Stream.Name(), a.Topic.Name())
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(lags, func(l wire.Lag) bool { return l.Name == a.Consumer.Typed && l.PartitionID == a.Partition && l.Stored })
	if i < 0 {
		return nil, client.ErrNotFound
	}
	return &wire.OffsetReply{PartitionID: a.Partition, CurrentOffset: max(lags[i].End, 1) - 1, StoredOffset: lags[i].Offset}, nil
}

func (a offsetArgs) setKafkaOffset(inv *core.Invocation, conn *client.Client, offset uint64) error {
	end, err := lookup.EndOf(inv.Ctx, conn, a.TopicArgs, a.Partition)
	if err != nil {
		return err
	}
	if offset > end {
		return fmt.Errorf("offset %d is past the end offset %d: %w", offset, end, wire.ErrInvalidOffset)
	}
	return setKafkaPositions(inv.Ctx, conn, a.TopicArgs, a.Consumer.Typed, []render.NextView{{Partition: a.Partition, Next: offset}})
}

func (a offsetArgs) deleteKafkaOffset(inv *core.Invocation, conn *client.Client) error {
	name, err := lookup.KafkaNameOf(inv, conn, a.TopicArgs)
	if err != nil {
		return err
	}
	change, err := conn.RemoveKafkaOffsets(inv.Ctx, a.Consumer.Typed, wire.KafkaPartitions{Topic: name, Partitions: []uint32{a.Partition}})
	if refusal, refused := errors.AsType[*wire.Refusal](err); refused {
		return errors.New(refusal.Reason)
	}
	if err == nil && len(change.Offsets) == 0 {
		return wire.ErrConsumerOffsetNotFound
	}
	return core.NeedsKafkaNames(err)
}
