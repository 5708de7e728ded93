package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Accept returns the acknowledgement that finishes the message, for [Queue.Acknowledge]. It works even after the lock was lost,
// unless the queue is ordered and another worker holds the message.
func (d Delivery) Accept() wire.Acknowledgement { return newAck(d.Receipt, wire.AckAccept, nil) }

// Release returns the acknowledgement that has the message delivered again after a delay, or rejects it at the delivery limit. A delay of
// 0 selects the queue's backoff, and one of more than a day is shortened to a day. cause may be nil.
func (d Delivery) Release(delay time.Duration, cause error) wire.Acknowledgement {
	ack := newAck(d.Receipt, wire.AckRelease, cause)
	if delay != 0 {
		ack.DelayMillis = uint32(min(max(delay.Milliseconds(), 1), wire.MaxAckDelayMillis))
	}
	return ack
}

// Reject returns the acknowledgement that finishes the message and sends it to the dead-letter topic, if there is one. cause may be nil.
func (d Delivery) Reject(cause error) wire.Acknowledgement {
	return newAck(d.Receipt, wire.AckReject, cause)
}

// Renew returns the acknowledgement that restarts the lock's duration.
func (d Delivery) Renew() wire.Acknowledgement { return newAck(d.Receipt, wire.AckRenew, nil) }

// Return returns the acknowledgement that unlocks an unprocessed message without counting the delivery.
func (d Delivery) Return() wire.Acknowledgement { return newAck(d.Receipt, wire.AckReturn, nil) }

func returnAll(deliveries []Delivery) []wire.Acknowledgement {
	acks := make([]wire.Acknowledgement, len(deliveries))
	for i := range acks {
		acks[i] = deliveries[i].Return()
	}
	return acks
}

func newAck(receipt wire.Receipt, kind wire.AckKind, cause error) wire.Acknowledgement {
	ack := wire.Acknowledgement{Receipt: receipt, Count: 1, Kind: kind}
	if cause != nil {
		text := cause.Error()
		ack.Reason = strings.ToValidUTF8(text[:min(len(text), wire.MaxAckReason)], "")
	}
	return ack
}

// AckError is the failure of an acknowledgement. Adjacent accepts are sent as one, so it may cover several messages.
type AckError struct {
	Ack wire.Acknowledgement
	// Err matches [wire.ErrLockLost] or [wire.ErrStaleReceipt] if the receipt was refused. After a timeout the outcome is unknown.
	Err error
}

// Error names the messages and the cause.
func (e *AckError) Error() string {
	r := e.Ack.Receipt
	if e.Ack.Count > 1 {
		return fmt.Sprintf("%v offsets %d to %d of partition %d: %v", e.Ack.Kind, r.Offset, r.Offset+uint64(e.Ack.Count)-1, r.Partition, e.Err)
	}
	return fmt.Sprintf("%v offset %d of partition %d: %v", e.Ack.Kind, r.Offset, r.Partition, e.Err)
}

// Unwrap returns Err.
func (e *AckError) Unwrap() error { return e.Err }

// Acknowledge sends acknowledgements, such as those of [Delivery.Accept], and waits until they are committed. They succeed or fail
// separately: the error joins an [*AckError] for each one that failed. A release or rejection that is repeated because its reply was lost
// fails with [wire.ErrLockLost], although it took effect.
func (q *Queue) Acknowledge(ctx context.Context, acks ...wire.Acknowledgement) error {
	for chunk := range slices.Chunk(acks, wire.MaxAcknowledgements) {
		if err := wire.ValidateAcknowledgements(chunk); err != nil {
			return err
		}
	}
	var errs []error
	for _, failure := range q.acknowledge(ctx, slices.Clone(acks)).failed {
		errs = append(errs, failure)
	}
	return errors.Join(errs...)
}

// ackResult is the outcome of a list of acknowledgements.
type ackResult struct {
	failed []*AckError
	lock   time.Duration // of the renewed locks
}

// acknowledge overwrites acks, and repeats those that fail transiently until the request timeout.
func (q *Queue) acknowledge(ctx context.Context, acks []wire.Acknowledgement) (result ackResult) {
	ctx, cancel := q.c.bound(ctx)
	defer cancel()
	for pending := range slices.Chunk(mergeAccepts(acks), wire.MaxAcknowledgements) {
		var err error
		for attempt := 0; len(pending) > 0 && err == nil; attempt++ {
			if pending, err = q.acknowledgeOnce(ctx, pending, &result); err == nil && len(pending) > 0 {
				err = q.pauseAfterRefusal(ctx, attempt)
			}
		}
		for _, ack := range pending {
			result.failed = append(result.failed, &AckError{ack, err})
		}
	}
	return result
}

// acknowledgeOnce adds the final failures of one request to result, and returns the acknowledgements that have no outcome yet.
func (q *Queue) acknowledgeOnce(ctx context.Context, acks []wire.Acknowledgement, result *ackResult) ([]wire.Acknowledgement, error) {
	request := readOf(&wire.AcknowledgeMessages{QueueRef: q.ref, Acks: acks})
	reply := q.acknowledgeOnPrimary(ctx, acks, request)
	if reply == nil {
		var err error
		if reply, err = q.exchange(ctx, request); err != nil {
			return acks, err
		}
	}
	result.lock = time.Duration(reply.LockMillis) * time.Millisecond
	var pending []wire.Acknowledgement
	for _, f := range reply.Failed {
		switch {
		case f.Index >= uint32(len(acks)):
			return acks, fmt.Errorf("the reply names acknowledgement %d of %d: %w", f.Index, len(acks), wire.ErrInvalidFormat)
		case isTransient(f.Refusal.Code):
			pending = append(pending, acks[f.Index])
		default:
			result.failed = append(result.failed, &AckError{acks[f.Index], &f.Refusal})
		}
	}
	return pending, nil
}

// mergeAccepts sorts acks in place, and joins the accepts of adjacent offsets. Other kinds stay separate, because one lost lock would
// fail a whole range.
func mergeAccepts(acks []wire.Acknowledgement) []wire.Acknowledgement {
	slices.SortStableFunc(acks, func(a, b wire.Acknowledgement) int {
		return cmp.Or(cmp.Compare(a.Receipt.Partition, b.Receipt.Partition), cmp.Compare(a.Receipt.Offset, b.Receipt.Offset))
	})
	merged := acks[:0]
	for _, ack := range acks {
		if len(merged) > 0 && ack.Kind == wire.AckAccept {
			last := &merged[len(merged)-1]
			next := last.Receipt
			next.Offset += uint64(last.Count)
			if last.Kind == wire.AckAccept && next == ack.Receipt {
				last.Count += ack.Count
				continue
			}
		}
		merged = append(merged, ack)
	}
	return merged
}
