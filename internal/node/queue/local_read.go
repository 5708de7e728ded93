package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// queueReader reads the visible messages of spans, one after another, under one reservation.
type queueReader struct {
	part   localPartition
	res    store.Reservation
	result partition.PollResult
	joined *record.Buffer // the result's chunks in one piece

	// The outcome of the last read, valid until the next.
	batches []spannedBatch
	absent  []share.Span // offsets that have no visible message
}

// spannedBatch is a plain batch or, in the form reader.AsStored, a stored record. An acquisition may replace the body of a packed one with
// a subset of its records.
type spannedBatch struct {
	share.Span
	reader.Record

	locked uint32 // messages; set by an acquisition
}

func (p localPartition) newQueueReader(ctx context.Context, budget *store.Budget, maxBytes int) (*queueReader, error) {
	res, err := budget.Reserve(ctx, maxBytes)
	return &queueReader{part: p, res: res}, err
}

func (r *queueReader) discard() {
	if r.result.Release(); r.joined != nil {
		r.joined.Free()
	}
	r.joined, r.batches, r.absent = nil, r.batches[:0], r.absent[:0]
}

func (r *queueReader) close() {
	r.discard()
	r.res.Cancel()
}

// read reads from the start of s. It may end early, or go beyond s by as many messages as s lacks. Its error is that of Read.
func (r *queueReader) read(ctx context.Context, s share.Span, form reader.Form, maxBytes int) error {
	r.discard()
	query := partition.PollQuery{
		Strategy: wire.FromOffset(s.From), Count: uint32(s.Len()), MaxBytes: maxBytes, Isolation: partition.Decided, Form: form,
	}
	if err := r.part.Read(ctx, query, &r.res, &r.result); err != nil {
		return err
	}
	if r.result.Next <= s.From {
		return wire.ErrTransientNotAccepted // the log has been emptied since s was chosen
	}
	for _, stored := range r.result.Stored() {
		r.batches = append(r.batches, spannedBatch{Span: share.Span{From: max(stored.First(), s.From), To: stored.Next()}, Record: stored})
	}
	for rest := r.join(); len(rest) > 0; {
		b, after, err := wire.ParseBatch(rest)
		if err != nil {
			return err
		}
		span := share.Span{From: b.FirstOffset(), To: b.FirstOffset() + uint64(b.Count())}
		r.batches, rest = append(r.batches, spannedBatch{Span: span, Record: reader.Record{Data: b}}), after
	}
	at := s.From
	for _, b := range r.batches {
		r.absent, at = append(r.absent, share.Span{From: at, To: b.From}), b.To
	}
	r.absent = slices.DeleteFunc(append(r.absent, share.Span{From: at, To: r.result.Next}), func(s share.Span) bool { return s.Len() == 0 })
	return nil
}

// join returns the plain batches of the result.
func (r *queueReader) join() []byte {
	switch chunks := r.result.Records(); len(chunks) {
	case 0:
		return nil
	case 1:
		return chunks[0]
	default:
		r.joined = record.GetBuffer(r.result.Bytes)
		joined := r.joined.Bytes[:0]
		for _, chunk := range chunks {
			joined = append(joined, chunk...)
		}
		return joined
	}
}

// untilLoaded is awaitLoads for a function that returns the errors of Read.
func (p localPartition) untilLoaded(ctx context.Context, read func() error) error {
	return p.awaitLoads(ctx, func() error {
		if err := read(); err != nil {
			return p.ReadStatus(err)
		}
		return nil
	})
}

// awaitLoads is AwaitLoads, but ends with status 58 if the object store is unavailable.
func (p localPartition) awaitLoads(ctx context.Context, read func() error) error {
	err := store.AwaitLoads(ctx, p.s.cfg.Store.TierReadTimeout(), read)
	if errors.Is(err, store.ErrStoreUnavailable) {
		return fmt.Errorf("the object store is unavailable: %w", wire.ErrTransientNotAccepted)
	}
	return err
}

// datedOffset is a message's offset and its append time in µs. The time is 0 if there is no message.
type datedOffset struct{ offset, time uint64 }

// firstMessage returns the first visible message that a strategy selects. Its error is that of Read.
func (p localPartition) firstMessage(ctx context.Context, from wire.PollingStrategy) (datedOffset, error) {
	r, err := p.newQueueReader(ctx, p.s.cfg.Store.NewBudget(nil), store.ShortPoll)
	if err != nil {
		return datedOffset{}, err
	}
	defer r.close()
	if err := p.Read(ctx, partition.PollQuery{Strategy: from, Count: 1, MaxBytes: 1}, &r.res, &r.result); err != nil {
		return datedOffset{}, err
	}
	return datedOffset{r.result.First, wire.Batch(r.join()).BaseTimestamp()}, nil
}
