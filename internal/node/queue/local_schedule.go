package queue

import (
	"bytes"
	"context"
	"math"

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

var (
	errNoDelays = command.Refusef(wire.ErrInvalidQueue, "the queue does not allow delays, so it has no scheduled messages")
	errIndexing = command.Refusef(wire.ErrTransientNotAccepted, "the queue is still reading its scheduled messages")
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

// scanFor is scan for a request. It waits for the object store, and its error is a status.
func (q *Local) scanFor(ctx context.Context, s share.Span, visit func(*wire.MessageView)) (next uint64, _ error) {
	if ctx.Err() != nil {
		return 0, errIndexing
	}
	err := q.part.untilLoaded(ctx, func() (err error) {
		next, err = q.scan(ctx, s, visit)
		return err
	})
	if err != nil && ctx.Err() != nil {
		return 0, errIndexing
	}
	return next, err
}

// scanAll scans until next returns no offsets.
func (q *Local) scanAll(ctx context.Context, next func(*share.Dispatcher) share.Span) error {
	for {
		var s share.Span
		err := q.update(func(d *share.Dispatcher) { s = next(d) })
		if err != nil || s.Len() == 0 {
			return err
		}
		_, err = q.scanFor(ctx, s, nil)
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
		unscanned := d.NextScan(end)
		if unscanned.Len() > 0 {
			return unscanned
		}
		unread := d.UnreadEntries(share.Span{From: from, To: end})
		from = unread.From
		return unread
	})
}

// visitMessage calls visit with the message at an offset, if the log still has it.
func (q *Local) visitMessage(ctx context.Context, offset uint64, visit func(*wire.MessageView)) error {
	_, err := q.scanFor(ctx, share.Span{From: offset, To: offset + 1}, func(m *wire.MessageView) {
		if m.Offset == offset {
			visit(m)
		}
	})
	return err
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
			err = q.visitMessage(ctx, slot.Offset, func(m *wire.MessageView) { listed = append(listed, scheduledMessage(slot, m)) })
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

func scheduledMessage(slot share.Slot, m *wire.MessageView) ScheduledMessage {
	r := kafkarecord.Decode(m)
	return ScheduledMessage{
		SchedulePosition: SchedulePosition{slot.Due / 1000, slot.Offset},
		Key:              bytes.Clone(r.Key[:min(len(r.Key), listedKeyBytes)]),
		Value:            bytes.Clone(r.Value[:min(len(r.Value), listedValueBytes)]),
		ValueSize:        uint32(len(r.Value)),
	}
}
