package redrive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

const (
	// MaxBatch is the highest number of records between two commits, and so the most that a failure can duplicate.
	MaxBatch = 2000
	// maxBatchBytes bounds the memory of a batch, and maxSendBytes keeps a request below the usual limits of a topic.
	maxBatchBytes = 4 << 20
	maxSendBytes  = 512 << 10
	// slowBatch is the duration above which batches shrink, so that a replay under a quota still commits often and stops promptly.
	slowBatch = time.Second
)

// letter is a dead letter on its way back.
type letter struct {
	offset       uint64
	released     bool // it loses its delivery time
	message      wire.Message
	to           Topic
	partitioning wire.Partitioning
	sent         bool
}

// batch has consecutive dead letters of one partition, which one commit covers.
type batch struct {
	partition uint32
	letters   []*letter
	bytes     int
	// limit starts at 1. A run that begins at a record which cannot be sent therefore sends no later one.
	limit int
}

func (b *batch) add(l *letter) (full bool) {
	b.letters = append(b.letters, l)
	b.bytes += wire.MessageSize(&l.message)
	return len(b.letters) >= b.limit || b.bytes >= maxBatchBytes
}

// reset empties a batch that has been sent in some time.
func (b *batch) reset(took time.Duration) {
	b.letters = nil
	b.bytes = 0
	if took < slowBatch {
		b.limit = min(2*b.limit, MaxBatch)
	} else {
		b.limit = max(b.limit/2, 1)
	}
}

// request has letters that fit into one send.
type request struct {
	letters        []*letter
	bytes          int
	oldest, newest uint64 // origin timestamps
}

// add reports false if the letter needs another request. A message stores its timestamp as a 32-bit distance from the oldest.
func (q *request) add(l *letter) bool {
	bytes := q.bytes + wire.MessageSize(&l.message)
	oldest := min(q.oldest, l.message.OriginTimestamp)
	newest := max(q.newest, l.message.OriginTimestamp)
	if len(q.letters) > 0 && (bytes > maxSendBytes || newest-oldest > math.MaxUint32) {
		return false
	}
	*q = request{append(q.letters, l), bytes, oldest, newest}
	return true
}

// requests groups the letters by destination. Sending the results in order keeps the order in each partition.
func (b *batch) requests() (all []*request) {
	type destination struct {
		path      string
		kind      wire.PartitioningKind
		partition uint32
	}
	open := map[destination]*request{}
	for _, l := range b.letters {
		to := destination{l.to.Path, l.partitioning.Kind, l.partitioning.ID}
		if open[to] == nil || !open[to].add(l) {
			open[to] = &request{oldest: math.MaxUint64}
			open[to].add(l)
			all = append(all, open[to])
		}
	}
	return all
}

// flush sends the batch, and commits the letters before the first that was not sent.
func (r *redriver) flush(ctx context.Context) error {
	b := &r.batch
	if len(b.letters) == 0 {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // nothing may separate the sends from the commit
	began := time.Now()
	defer func() { b.reset(time.Since(began)) }()
	sendErr := r.sendBatch(ctx)
	done := b.letters
	if sendErr != nil {
		done = b.letters[:slices.IndexFunc(b.letters, func(l *letter) bool { return !l.sent })]
		sendErr = b.explainStop(b.letters[len(done):], sendErr)
	}
	if len(done) == 0 {
		return sendErr
	}
	err := r.cluster.Commit(ctx, r.Letters, r.consumer(), b.partition, done[len(done)-1].offset+1)
	if err != nil {
		const text = "partition %d, offset %d: %d messages were sent, but committing their offset failed, so the next run sends them again: %w"
		return errors.Join(fmt.Errorf(text, b.partition, done[0].offset, len(done), err), sendErr)
	}
	for _, l := range done {
		r.result.count(l)
	}
	return sendErr
}

// explainStop names the first of the uncommitted letters, at which the next run starts.
func (b *batch) explainStop(uncommitted []*letter, cause error) error {
	err := fmt.Errorf("partition %d, offset %d: %w", b.partition, uncommitted[0].offset, cause)
	sent := 0
	for _, l := range uncommitted {
		if l.sent {
			sent++
		}
	}
	if sent > 0 {
		return fmt.Errorf("%w; %d later messages were sent to other partitions, and the next run sends them again", err, sent)
	}
	return err
}

func (r *redriver) sendBatch(ctx context.Context) error {
	for _, q := range r.batch.requests() {
		err := r.send(ctx, q.letters)
		if refused(err) {
			return r.sendSingly(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendSingly finds the letter for which a request was refused, and sends all before it.
func (r *redriver) sendSingly(ctx context.Context) error {
	for _, l := range r.batch.letters {
		if l.sent {
			continue
		}
		err := r.send(ctx, []*letter{l})
		if err != nil {
			return err
		}
	}
	return nil
}

// refused reports whether a send has certainly appended nothing, for a reason that may be one of its messages.
func refused(err error) bool {
	for _, transient := range []error{
		client.ErrOutcomeUnknown, client.ErrNotAdmitted, wire.ErrTransientNotCommitted, wire.ErrTransientNotAccepted,
	} {
		if errors.Is(err, transient) {
			return false
		}
	}
	return errors.As(err, new(wire.ErrorCode)) || errors.Is(err, client.ErrMessageTooLarge)
}

func (r *redriver) send(ctx context.Context, letters []*letter) error {
	messages := make([]wire.Message, len(letters))
	for i, l := range letters {
		messages[i] = l.message
	}
	to := letters[0].to
	err := r.cluster.Send(ctx, to, letters[0].partitioning, messages)
	if err != nil {
		return fmt.Errorf("send to %s: %w", to.Name, err)
	}
	for _, l := range letters {
		l.sent = true
	}
	return nil
}
