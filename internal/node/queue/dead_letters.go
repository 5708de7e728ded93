package queue

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

// catalogError is a reason against sending dead letters that follows from the catalog alone, and ends with the next change of it.
type catalogError struct{ error }

func (e catalogError) Unwrap() error { return e.error }

// sendDeadLetters appends messages to the dead-letter topic of a subscription's queue. It returns their number, or 0 if the queue no
// longer has such a topic. The letters of one partition go to the same partition, which keeps their order.
func (s *Service) sendDeadLetters(ctx context.Context, from store.Key, subscription uint64, letters []DeadLetter) (int, error) {
	cat := s.cfg.Store.Catalog()
	source, queue := findQueue(from, cat, subscription)
	if queue == nil {
		return 0, wire.ErrQueueNotFound
	}
	target, err := cat.DeadLetterTarget(queue, source, s.cfg.MatchesGroups)
	switch {
	case len(letters) == 0:
		return 0, nil
	case err != nil:
		return 0, catalogError{err}
	case target == nil:
		return 0, s.confirmNoDeadLetterTopic(ctx, from, subscription)
	}
	stream, _ := cat.Topic(wire.ID(from.Stream), wire.ID(from.Topic))
	format := deadLetterFormat{
		origin: deadletter.Origin{
			Stream: stream.Name, Topic: source.Name, Partition: from.ID, Partitions: uint32(len(source.Partitions)),
			TopicID: deadletter.TopicID{Stream: source.Stream, Topic: source.ID, CreatedAt: source.CreatedAt},
		},
		kafkaTopic: cmp.Or(source.Kafka.Name, source.Name), queue: queue.Name,
		copies: queue.Settings.CopyDeadLetters, maxBatch: s.cfg.Router.MaxBatch(),
	}
	batches, err := format.batches(letters)
	if err != nil {
		return 0, err
	}
	if target.Compacted() && slices.ContainsFunc(batches, func(b wire.Batch) bool { return !recordbatch.HasKeys(b) }) {
		return 0, fmt.Errorf("the dead-letter topic %q is compacted, and a dead letter has no key", queue.Settings.DeadLetterTopic)
	}
	part := s.cfg.Router.Partition(store.KeyOf(target, target.Partitions[int(from.ID)%len(target.Partitions)]))
	failure := func(err error) error {
		return fmt.Errorf("partition %d of the dead-letter topic %q: %w", part.ID, queue.Settings.DeadLetterTopic, err)
	}
	for _, batch := range batches {
		send := route.Send{User: queue.DeadLetterUser(), Batch: batch, DeadLetter: true}
		if code := s.cfg.Router.SendAndWait(ctx, part, send); code != 0 {
			return 0, failure(code)
		}
	}
	// The source's log, whatever its durability, can be flushed first. A power failure would then keep only the outcome that finishes them.
	if s.cfg.Store.Catalog().DurabilityOf(target) != wire.DurabilityPersisted {
		if err := s.cfg.Router.Flush(ctx, part); err != nil {
			return 0, failure(err)
		}
	}
	return len(letters), nil
}

// confirmNoDeadLetterTopic keeps a new primary with a stale catalog from discarding its predecessor's dead messages.
func (s *Service) confirmNoDeadLetterTopic(ctx context.Context, from store.Key, subscription uint64) error {
	if s.cfg.Store.SyncMetadata(ctx) {
		if _, queue := findQueue(from, s.cfg.Store.Catalog(), subscription); queue != nil && queue.Settings.DeadLetterTopic == "" {
			return nil
		}
	}
	return fmt.Errorf("this node's metadata may be stale: %w", wire.ErrTransientNotAccepted)
}
