package cli

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/keyhash"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// keySample is the result of sampleKeys. A replay reads it once per destination, so that all messages of a key get the same partition.
type keySample struct {
	keys   *keyhash.Sample
	unread error
}

// originalPartition is the value of --partitioner that keeps each dead letter in the partition that it came from.
const originalPartition = "original"

// partitionOfLetter returns the partition for a dead letter with a stored key. In another topic it keeps its partition if that topic has as
// many, and its producers have not chosen a hash yet.
func (r *replayer) partitionOfLetter(m client.Received, from origin, to destination) (uint32, error) {
	count := to.details.PartitionsCount
	if count > 1 && !keyhash.Hash(r.Partitioner).Valid() {
		switch source, err := r.source(from); {
		case err != nil: // the topic may be gone
		case source.details.ID == to.details.ID && source.details.CreatedAt == to.details.CreatedAt:
			return r.partitionInSource(m, from, to)
		case from.Partition < count && source.details.PartitionsCount == count && r.sample(to).keys.Empty():
			return from.Partition, nil
		}
	}
	return r.partitionOfKey(to, m.Key(), m.IsTombstone())
}

// partitionInSource returns the partition in which the newer messages of a dead letter's key are. It differs from the original one if the
// topic has been resized since the message was sent.
func (r *replayer) partitionInSource(m client.Received, from origin, to destination) (uint32, error) {
	resize, partitions := keyhash.Resize{Now: to.details.PartitionsCount}, to.details.Partitions
	resized := from.Partitions != 0 && from.Partitions != resize.Now
	if resized {
		resize.Earlier = []uint32{from.Partitions}
	}
	for i := 1; i < len(partitions); i++ {
		if added := partitions[i].CreatedAt; added != partitions[i-1].CreatedAt {
			resize.Earlier = append(resize.Earlier, uint32(i))
			resized = resized || from.Partition < uint32(i) && added > min(m.OriginTimestamp, m.Timestamp)
		}
	}
	switch {
	case !resized && from.Partition < resize.Now:
		return from.Partition, nil
	case !resized: // the dead letter does not say how many partitions the topic had
		return r.partitionOfKey(to, m.Key(), m.IsTombstone())
	}
	partition, err := r.sample(to).keys.Relocate(m.Key(), from.Partition, from.IsKafkaRecord(m.ID), resize)
	if err != nil {
		return 0, fmt.Errorf("the number of partitions of %s has changed, and %w; pass --partitioner %s, or %s to keep the partitions",
			to.path(), err, keyhash.Choices, originalPartition)
	}
	return partition, nil
}

// partitionOfKey returns the partition that the producers of a destination use for a key.
func (r *replayer) partitionOfKey(to destination, key []byte, tombstone bool) (uint32, error) {
	const remedy = "pass --partitioner " + keyhash.Choices
	count := to.details.PartitionsCount
	if count < 2 {
		return 0, nil
	}
	if hash := keyhash.Hash(r.Partitioner); hash.Valid() {
		return hash.Partition(key, count), nil
	}
	s := r.sample(to)
	partition, err := s.keys.Partition(key, tombstone, count)
	if to.Stream.name() == metadata.KafkaStream { // as in "message send"
		partition, err = s.keys.Detect(count, keyhash.Iggy).Partition(key, tombstone)
	}
	switch {
	case err != nil || s.keys.HasKafkaKeys():
	case s.unread != nil && !errors.Is(s.unread, client.ErrUnauthorized):
		err = fmt.Errorf("its keys cannot be read: %w", s.unread)
	case s.keys.Empty():
		r.warnOnce("%s has no readable keys, so Iggy's partitioner is used; if Kafka clients write to it, %s", to.path(), remedy)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot tell which partition the producers of %s use for this key: %w; %s", to.path(), err, remedy)
	}
	return partition, nil
}

func (r *replayer) sample(to destination) keySample {
	s, ok := r.samples[to.streamPath()]
	if !ok {
		keys, unread := sampleKeys(r.inv.ctx, r.conn, to.topicArgs, to.details, sampleTimeout)
		s = keySample{keys: &keys, unread: unread}
		r.samples[to.streamPath()] = s
	}
	return s
}
