// Package keyhash has the hashes by which producers map a key to a partition, and infers from stored keys which one a topic's producers
// use. Nothing records that: each client library has its own default.
package keyhash

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"

	"github.com/whippetmq/whippet/wire"
)

// Hash is the name of a partitioner.
type Hash string

// The partitioners, and the clients whose default they are.
const (
	Iggy    Hash = "iggy"    // Iggy's clients and Whippet's
	Murmur2 Hash = "murmur2" // Kafka's Java client, franz-go, KafkaJS, kafka-python and aiokafka
	CRC32   Hash = "crc32"   // librdkafka
	FNV1a   Hash = "fnv1a"   // sarama
)

// Auto is the name that asks for detection. It is not a Hash.
const Auto = "auto"

// Choices lists the hashes for an error message.
const Choices = "murmur2 (Java), crc32 (librdkafka), fnv1a (sarama) or iggy"

// Valid reports whether h is one of the constants.
func (h Hash) Valid() bool { return h == Iggy || h == Murmur2 || h == CRC32 || h == FNV1a }

// Partition returns the partition of a key. h must be valid, and count positive.
func (h Hash) Partition(key []byte, count uint32) uint32 {
	switch h {
	case Murmur2:
		return murmur2(key) & 0x7fffffff % count
	case CRC32:
		return crc32.ChecksumIEEE(key) % count
	case FNV1a:
		sum := fnv.New32a()
		_, _ = sum.Write(key) // never fails
		signed := int64(int32(sum.Sum32()))
		return uint32(max(signed, -signed)) % count
	}
	return wire.KeyPartition(key, count)
}

// murmur2 is the 32-bit MurmurHash2 with Kafka's seed.
func murmur2(b []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * multiplier
		h = h*multiplier ^ (k^k>>24)*multiplier
	}
	if len(b) > 0 {
		var tail [4]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * multiplier
	}
	h = (h ^ h>>13) * multiplier
	return h ^ h>>15
}
