package route

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// SendDeadLetters implements [store.Remote]. The letters of one partition all go to the same partition, which keeps their order.
func (s remoteStore) SendDeadLetters(ctx context.Context, from store.Key, subscription uint64, letters []store.DeadLetter) (int, error) {
	r, cat := s.r, s.r.cfg.Store.Catalog()
	source, queue := from.FindQueue(cat, subscription)
	if queue == nil {
		return 0, wire.ErrQueueNotFound
	}
	target, err := cat.DeadLetterTarget(queue, source)
	switch {
	case len(letters) == 0:
		return 0, nil
	case err != nil:
		return 0, err
	case target == nil:
		return 0, r.confirmNoDeadLetterTopic(ctx, from, subscription)
	}
	stream, _ := cat.Topic(wire.ID(from.Stream), wire.ID(from.Topic))
	format := deadLetterFormat{
		origin: deadletter.Origin{
			Stream: stream.Name, Topic: source.Name, Partition: from.ID, Partitions: uint32(len(source.Partitions)),
			TopicID: deadletter.TopicID{Stream: source.Stream, Topic: source.ID, CreatedAt: source.CreatedAt},
		},
		kafkaTopic: cmp.Or(source.Kafka.Name, source.Name), queue: queue.Name,
		copies: queue.Settings.CopyDeadLetters, maxBatch: r.cfg.MaxFrame - wire.HeaderSize - wire.PollReplyPrefix,
	}
	batches, err := format.batches(letters)
	if err != nil {
		return 0, err
	}
	if cat.Compacts(target) && slices.ContainsFunc(batches, func(b wire.Batch) bool { return !recordbatch.HasKeys(b) }) {
		return 0, fmt.Errorf("the dead-letter topic %q is compacted, and a dead letter has no key", queue.Settings.DeadLetterTopic)
	}
	part := r.Partition(store.KeyOf(target, target.Partitions[int(from.ID)%len(target.Partitions)]))
	for _, batch := range batches {
		if code := r.sendLetters(ctx, queue.DeadLetterSender.User, part, batch); code != 0 {
			return 0, fmt.Errorf("partition %d of the dead-letter topic %q: %w", part.ID, queue.Settings.DeadLetterTopic, code)
		}
	}
	return len(letters), nil
}

// confirmNoDeadLetterTopic keeps a new primary with a stale catalog from discarding its predecessor's dead messages.
func (r *Router) confirmNoDeadLetterTopic(ctx context.Context, from store.Key, subscription uint64) error {
	if r.cfg.Store.SyncMetadata(ctx) {
		if _, queue := from.FindQueue(r.cfg.Store.Catalog(), subscription); queue != nil && queue.Settings.DeadLetterTopic == "" {
			return nil
		}
	}
	return fmt.Errorf("this node's metadata may be stale: %w", wire.ErrTransientNotAccepted)
}

// deadLetterCode marks a forwarded send of dead letters. Other sends have no code.
const deadLetterCode = wire.CodeSendMessages

// sendLetters appends dead letters on behalf of a user, without deduplication. It waits for a primary for at most the hold time.
func (r *Router) sendLetters(ctx context.Context, user uint32, part *Partition, batch wire.Batch) (status wire.ErrorCode) {
	if !r.Hold(len(batch)) {
		return wire.ErrTransientNotAccepted
	}
	defer r.Release(len(batch))
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Hold)
	defer cancel()
	m := wire.SendMessages{Stream: wire.ID(part.Stream), Topic: wire.ID(part.Topic), Partitioning: wire.PartitionID(part.ID), Batch: batch}
	req := r.clientRequest(part, store.Origin{User: user}, wire.CodeSendMessages, 0, m.AppendPrefix(nil))
	req.Position, req.Batch = part.Created, batch
	if r.cfg.Store.Catalog().Supports(metadata.EmergencySpace) {
		req.Code = deadLetterCode
	}
	reply, code := r.retry(ctx, call{group: part, need: ReadyLeader, request: req, local: func() bool {
		status = sendLocally(ctx, part.Local(), &partition.Send{User: user, Batch: slices.Clone(batch), DeadLetter: true}) // admission stamps it
		return status != wire.ErrTransientNotAccepted
	}})
	if code != 0 || reply != nil {
		return code
	}
	return status
}

func sendLocally(ctx context.Context, part *store.Partition, s *partition.Send) wire.ErrorCode {
	if part == nil || !part.AwaitStart(ctx, store.StartWait) {
		return wire.ErrTransientNotAccepted
	}
	done := make(chan error, 1)
	s.Done = func(s *partition.Send) { done <- s.Err }
	if code := part.Send(ctx, s, store.Submit{}); code != 0 {
		return code
	}
	select {
	case err := <-done:
		return part.StatusOf(err)
	case <-ctx.Done():
		return wire.ErrTransientNotCommitted
	}
}
