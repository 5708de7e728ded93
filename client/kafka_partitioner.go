package client

import "github.com/whippetmq/whippet/internal/protocol/keyhash"

// Murmur2Partitioner maps keys to partitions like Kafka's Java client and franz-go. Use it for a topic that they write to as well:
// with [KeyPartitioner], a key's updates and its [Tombstone] would go to another partition. Messages without a key are balanced.
func Murmur2Partitioner() Partitioner { return &byKafkaHash{hash: keyhash.Murmur2} }

// CRC32Partitioner is like [Murmur2Partitioner] for librdkafka and the clients that are built on it.
func CRC32Partitioner() Partitioner { return &byKafkaHash{hash: keyhash.CRC32} }

type byKafkaHash struct {
	balanced
	hash keyhash.Hash
}

func (k *byKafkaHash) Partition(m *Message, count uint32) uint32 {
	if len(m.Key) > 0 {
		return k.hash.Partition(m.Key, count)
	}
	return k.balanced.Partition(m, count)
}
