package kafka

import (
	"sync"

	"github.com/whippetmq/whippet/internal/base/scale"
)

// maxUnknownProducers bounds the entries of one connection. A producer whose entry is dropped retries once more.
const maxUnknownProducers = 4096

// producerKey identifies a producer's sequence in one partition.
type producerKey struct {
	topic     string
	partition int32
	id        int64
}

// unknownProducers decides when a producer may begin above sequence number 0 in a partition that does not know it.
//
// Such a batch has one of two causes. Either the producer's earlier batches are gone for good, because the topic was recreated or they
// were refused as too large; then it must be accepted, as Kafka does, since some clients never start a new sequence. Or an earlier batch
// has failed transiently, perhaps on another node; then it must not overtake that one. The partition cannot tell, so it refuses the
// batch with an error that clients retry. They retry from their oldest unacknowledged batch, so the batch with which a producer goes
// back has no predecessor left, and may begin the sequence.
//
// The zero value is empty. It is safe for the reader and the writer of a connection.
type unknownProducers struct {
	mu   sync.Mutex
	last map[producerKey]int32 // the sequence number that each refused producer has sent last, or the expected one
}

// resumes notes a batch that has arrived, and reports whether a refused producer goes back with it.
func (u *unknownProducers) resumes(p producerKey, sequence int32) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	last, refused := u.last[p]
	if refused {
		u.last[p] = sequence
	}
	return refused && sequence <= last
}

// refuse notes that the partition did not know the producer of a batch.
func (u *unknownProducers) refuse(p producerKey, sequence int32) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, refused := u.last[p]; refused {
		return // the retries may have begun
	}
	u.last = putBounded(u.last, scale.UnknownProducers.Or(maxUnknownProducers), p, sequence)
}

// expect notes that all batches of a producer below a sequence number are acknowledged, so that the one with this number has no predecessor
// left. It spares a transactional producer the refusal after a partition has forgotten it.
func (u *unknownProducers) expect(p producerKey, sequence int32) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = putBounded(u.last, scale.UnknownProducers.Or(maxUnknownProducers), p, sequence)
}

// accept notes that the partition knows the producer.
func (u *unknownProducers) accept(p producerKey) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.last, p)
}
