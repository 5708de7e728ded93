package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
)

// maxConsumerOffsetBytes is the size after which a response defers the consumer offsets of further partitions.
const maxConsumerOffsetBytes = 1 << 20

// consumerOffsetLister answers store.ConsumerOffsetsTag in one ListOffsets request.
type consumerOffsetLister struct {
	c      *conn
	access *broker.Access
	bytes  int
}

// list needs the permission of a poll, with which an Iggy client can read the same offsets.
func (l *consumerOffsetLister) list(topic string, asked *kmsg.ListOffsetsRequestTopicPartition, out *kmsg.Tags) error {
	wanted := false
	asked.UnknownTags.Each(func(tag uint32, _ []byte) { wanted = wanted || tag == store.ConsumerOffsetsTag })
	if !wanted {
		return nil
	}
	p, err := l.c.ledPartition(l.access, topic, asked.Partition, asked.CurrentLeaderEpoch)
	if err != nil {
		return err
	}
	var value []byte
	if l.bytes < maxConsumerOffsetBytes {
		offsets, err := p.ConsumerOffsets()
		if err != nil {
			return err
		}
		value = store.AppendConsumerOffsets(nil, offsets)
	}
	l.bytes += len(value)
	out.Set(store.ConsumerOffsetsTag, value)
	return nil
}
