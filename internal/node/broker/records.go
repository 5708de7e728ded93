package broker

import (
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// IsKafkaStream reports whether an identifier denotes the stream in which Kafka clients create their topics.
func (b *Broker) IsKafkaStream(stream wire.Identifier) bool {
	s := b.cfg.Metadata.Catalog().Stream(stream)
	return s != nil && s.Name == metadata.KafkaStream
}

// PartitionEpoch returns the metadata position at which the offsets of a partition last started from 0: that of its creation or of its
// topic's last purge. It checks no permission.
func (b *Broker) PartitionEpoch(stream, topic wire.Identifier, id uint32) (uint64, error) {
	if _, t := b.cfg.Metadata.Catalog().Topic(stream, topic); t != nil {
		if p, ok := t.Partition(id); ok {
			return max(p.Created, t.Purged), nil
		}
	}
	return 0, errNoPartition
}
