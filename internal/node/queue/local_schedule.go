package queue

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// What a listing has of each message.
const (
	listedKeyBytes   = 1024
	listedValueBytes = 256
)

// transactionPoll is how often a cancellation checks whether an open transaction has ended.
const transactionPoll = 20 * time.Millisecond

var (
	errNoDelays = command.Refusef(wire.ErrInvalidQueue, "the queue does not allow delays, so it has no scheduled messages")
	errIndexing = command.Refusef(wire.ErrTransientNotAccepted, "the queue is still reading its scheduled messages")
	errHidden   = command.Refusef(wire.ErrTransientNotAccepted, "an open transaction hides newer messages from the queue")
	// errScattered is no transient status, which clients would repeat until their deadline.
	errScattered = command.Refusef(wire.ErrInvalidQueue,
		"too many messages behind the queue's backlog have been canceled: let a worker reduce the backlog, and then cancel again")
)

// SchedulePosition orders a partition's scheduled messages. DueMillis is in ms since 1970, rounded up to 100 ms.
type SchedulePosition struct{ DueMillis, Offset uint64 }

// ScheduledMessage is a message that waits for its delivery time.
type ScheduledMessage struct {
	SchedulePosition

	Key       []byte // nil = none; at most 1 KiB
	Value     []byte // the first 256 bytes
	ValueSize uint32
}

// CancelResult is what became of a message that was to be canceled.
type CancelResult = share.CancelResult

// The results of [Local.Cancel].
const (
	Canceled        = share.Canceled
	AlreadyFinished = share.AlreadyFinished
	NotScheduled    = share.NotScheduled
	NoSuchMessage   = share.NoSuchMessage
)

// scheduleEnd returns the readable end of the log, if the queue has a timetable.
func (q *Local) scheduleEnd() (end uint64, refusal error) {
	err := q.update(func(*share.Dispatcher) {
		end = q.part.Machine().Ends().Readable
		if !q.allowDelays {
			refusal = errNoDelays
		} else if !q.config.Timetable {
			refusal = command.Refusef(wire.ErrFeatureUnavailable, "listing and canceling scheduled messages needs all nodes at release 0.7.0")
		}
	})
	if err != nil {
		return 0, err
	}
	return end, refusal
}

// awaitTransactions waits until no open transaction hides the messages below an offset. Their sends may have been acknowledged, so a
// cancellation must not pass over them.
func (q *Local) awaitTransactions(ctx context.Context, end uint64) error {
	for {
		_, err := q.scheduleEnd()
		ends := q.part.Machine().Ends()
		if err != nil || ends.Stable >= min(end, ends.Next) {
			return err
		}
		if !clock.Sleep(ctx, transactionPoll) {
			return errHidden
		}
	}
}

// scanFor is scan for a request. It waits for the object store, and its error is a status.
func (q *Local) scanFor(ctx context.Context, s share.Span, visit func(*wire.MessageView)) error {
	if ctx.Err() != nil {
		return errIndexing
	}
	err := q.part.untilLoaded(ctx, func() error { return q.scan(ctx, s, visit) })
	if err != nil && ctx.Err() != nil {
		return errIndexing
	}
	return err
}

// scanAll scans until next returns no offsets.
func (q *Local) scanAll(ctx context.Context, next func(*share.Dispatcher) share.Span) error {
	for {
		var s share.Span
		err := q.update(func(d *share.Dispatcher) { s = next(d) })
		if err != nil || s.Len() == 0 {
			return err
		}
		err = q.scanFor(ctx, s, nil)
		if err != nil {
			return err
		}
	}
}

// completeTimetable has the dispatcher read all scheduled messages that the log had before the call, as far as it has room for them.
func (q *Local) completeTimetable(ctx context.Context) error {
	end, err := q.scheduleEnd()
	if err != nil {
		return err
	}
	var from uint64
	return q.scanAll(ctx, func(d *share.Dispatcher) share.Span {
		unscanned := d.UnscannedMessages(end)
		if unscanned.Len() > 0 && q.scanner.findsNew {
			return unscanned
		}
		unread := d.UnreadEntries(share.Span{From: from, To: end})
		from = unread.From
		return unread
	})
}

// visitMessage calls visit with the message at an offset, if the log still has it.
func (q *Local) visitMessage(ctx context.Context, offset uint64, visit func(kafkarecord.Record)) error {
	return q.scanFor(ctx, share.Span{From: offset, To: offset + 1}, func(m *wire.MessageView) {
		if m.Offset == offset {
			visit(kafkarecord.Decode(m))
		}
	})
}

// repeat runs step, each time under the lock, until it reports true.
func (q *Local) repeat(step func(*share.Dispatcher) bool) error {
	for done := false; !done; {
		err := q.update(func(d *share.Dispatcher) { done = step(d) })
		if err != nil {
			return err
		}
	}
	return nil
}

// Scheduled returns the first messages at or after a position that are not due yet, in ascending order. If ctx ends while it reads the
// log, it fails with status 58, and the next call continues that reading.
func (q *Local) Scheduled(ctx context.Context, from SchedulePosition, limit int) (listed []ScheduledMessage, _ error) {
	err := q.completeTimetable(ctx)
	if err != nil {
		return nil, err
	}
	next := share.Slot{Due: min(from.DueMillis, math.MaxUint64/1000) * 1000, Offset: from.Offset}
	for len(listed) < limit { // again if compaction has deleted some
		listing := share.Listing{From: next, Limit: limit - len(listed)}
		err = q.repeat(func(d *share.Dispatcher) bool { return d.List(&listing) })
		if err != nil {
			return nil, err
		}
		for _, slot := range listing.Slots {
			err = q.visitMessage(ctx, slot.Offset, func(r kafkarecord.Record) { listed = append(listed, scheduledMessage(slot, r)) })
			if err != nil {
				return nil, err
			}
			next = share.Slot{Due: slot.Due, Offset: slot.Offset + 1}
		}
		if len(listing.Slots) < listing.Limit {
			break
		}
	}
	return listed, nil
}

func scheduledMessage(slot share.Slot, r kafkarecord.Record) ScheduledMessage {
	return ScheduledMessage{
		SchedulePosition: SchedulePosition{slot.Due / 1000, slot.Offset},
		Key:              bytes.Clone(r.Key[:min(len(r.Key), listedKeyBytes)]),
		Value:            bytes.Clone(r.Value[:min(len(r.Value), listedValueBytes)]),
		ValueSize:        uint32(len(r.Value)),
	}
}

// Cancel finishes a scheduled message, which then has never been delivered. It returns after the commit.
func (q *Local) Cancel(ctx context.Context, offset uint64) (CancelResult, error) {
	if offset < q.part.Machine().Ends().Next {
		err := q.awaitTransactions(ctx, offset+1)
		if err != nil {
			return NotScheduled, err
		}
	}
	end, err := q.scheduleEnd()
	if err != nil || offset >= end {
		return NoSuchMessage, err
	}
	one := share.Span{From: offset, To: offset + 1}
	var unfinished bool
	err = q.update(func(d *share.Dispatcher) { unfinished = d.Unfinished(offset) })
	if err == nil && unfinished {
		err = q.scanFor(ctx, one, nil) // it may have been sent a moment ago
	}
	if err == nil {
		// With all its entries, the block's bounds no longer include the canceled time.
		err = q.scanAll(ctx, func(d *share.Dispatcher) share.Span { return d.UnreadEntries(one) })
	}
	if err != nil {
		return NotScheduled, err
	}
	var result CancelResult
	err = q.commitAfter(ctx, func(d *share.Dispatcher) { result = d.Cancel(offset) })
	if err == nil && result == share.TooScattered {
		return NotScheduled, errScattered
	}
	return result, err
}

// CancelKey is Cancel for all scheduled messages with a key.
func (q *Local) CancelKey(ctx context.Context, key []byte) (canceled uint64, _ error) {
	err := q.awaitTransactions(ctx, q.part.Machine().Ends().Next)
	if err != nil {
		return 0, err
	}
	err = q.completeTimetable(ctx)
	if err != nil {
		return 0, err
	}
	search := share.KeySearch{Hash: xxh3.Hash(key)}
	err = q.repeat(func(d *share.Dispatcher) bool { return d.Search(&search) })
	if err != nil {
		return 0, err
	}
	offsets, err := q.withKey(ctx, search.Offsets, key)
	if err != nil {
		return 0, err
	}
	var scattered bool
	err = q.commitAfter(ctx, func(d *share.Dispatcher) { canceled, scattered = d.CancelAll(offsets) })
	if err == nil && scattered {
		return canceled, fmt.Errorf("only %d were canceled: %w", canceled, errScattered)
	}
	return canceled, err
}

// withKey returns those of some ascending offsets whose messages have a key.
func (q *Local) withKey(ctx context.Context, offsets []uint64, key []byte) (found []uint64, _ error) {
	for len(offsets) > 0 {
		s := share.Span{From: offsets[0], To: offsets[0] + 1}
		for _, offset := range offsets[:min(len(offsets), keysPerRead)] {
			if offset < s.From+keysPerRead {
				s.To = offset + 1
			}
		}
		read := s.From + 1
		err := q.scanFor(ctx, s, func(m *wire.MessageView) {
			read = m.Offset + 1
			stored := kafkarecord.Decode(m).Key
			if stored != nil && bytes.Equal(stored, key) {
				found = append(found, m.Offset)
			}
		})
		if err != nil {
			return nil, err
		}
		for len(offsets) > 0 && offsets[0] < read {
			offsets = offsets[1:]
		}
	}
	return found, nil
}

// commitAfter runs a change, and waits for the commit of all changes so far.
func (q *Local) commitAfter(ctx context.Context, change func(*share.Dispatcher)) error {
	var commit Commit
	err := q.update(func(d *share.Dispatcher) {
		change(d)
		commit = q.commitChanges()
	})
	if err != nil {
		return err
	}
	return commit.Wait(ctx)
}
