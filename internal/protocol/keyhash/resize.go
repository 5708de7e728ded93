package keyhash

import (
	"errors"
	"slices"
)

// Resize describes a topic whose number of partitions has changed.
type Resize struct {
	Earlier []uint32 // the numbers that it had, all positive
	Now     uint32
}

// explains reports whether a hash has mapped a key to its partition at any of the topic's sizes.
func (r Resize) explains(h Hash, l location) bool {
	fits := func(count uint32) bool { return h.Partition([]byte(l.key), count) == l.partition }
	return fits(r.Now) || slices.ContainsFunc(r.Earlier, fits)
}

// Relocate returns the partition that a key's producer uses after a resize, given the one that it used before. Keys in the sample may be
// from before or after the resize. Only those of the same kind of producer, Kafka's or another, count as evidence.
func (s *Sample) Relocate(key []byte, partition uint32, byKafka bool, r Resize) (uint32, error) {
	hashes, evidence := []Hash{Iggy, Murmur2, CRC32, FNV1a}, s.other
	if byKafka {
		hashes, evidence = slices.Clone(kafkaHashes), s.kafka
	}
	hashes = slices.DeleteFunc(hashes, func(h Hash) bool {
		contradicts := func(l location) bool { return !r.explains(h, l) }
		return contradicts(location{string(key), partition}) || slices.ContainsFunc(evidence, contradicts)
	})
	if len(hashes) == 0 {
		return 0, errors.New("its keys match no known hash")
	}
	now := hashes[0].Partition(key, r.Now)
	if slices.ContainsFunc(hashes, func(h Hash) bool { return h.Partition(key, r.Now) != now }) {
		return 0, errors.New("it has too few keys to identify their hash")
	}
	return now, nil
}
