package queue

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// Status is the progress of a queue in a partition.
type Status struct {
	wire.QueuePartition

	// WindowFull means that no new message is delivered until earlier ones are finished.
	WindowFull bool
}

// Status describes the queue; a closed one is Unavailable. It may read one local message, but never the object store.
func (q *Local) Status(ctx context.Context) Status {
	out := Status{QueuePartition: wire.QueuePartition{ID: q.part.ID}}
	var oldest datedOffset
	out.Unavailable = q.update(func(d *share.Dispatcher) {
		s := d.Status()
		out.Start, out.End, out.WindowFull, out.Problem, oldest = s.From, s.To, s.WindowFull, q.describeProblem(s), q.oldest
		out.Backlog, out.Locked, out.Delayed, out.Dead = s.Backlog, s.Locked, s.Delayed, s.Dead
		out.Redelivered, out.DeadLettered = d.Counters.Redelivered, d.Counters.DeadLettered
		out.Skipped, out.Trimmed = d.Counters.Discarded+d.Counters.Trimmed, d.Counters.Trimmed
	}) != nil
	if out.Backlog == 0 {
		return out
	}
	if remote := q.part.Machine().Offloaded(); out.Start < remote.End() {
		oldest.time = remote.EstimateTime(out.Start)
	} else if oldest.time == 0 || oldest.offset < out.Start {
		// After an error the previous message stands in, whose age is an upper bound.
		if found, err := q.part.firstMessage(ctx, wire.FromOffset(out.Start)); err == nil {
			oldest = found
			_ = q.update(func(*share.Dispatcher) { q.oldest = found })
		}
	}
	if oldest.time != 0 {
		now := q.s.cfg.Clock.Now()
		out.OldestAgeMillis = max(1, (now-min(now, oldest.time))/1000)
	}
	return out
}

func (q *Local) describeProblem(s share.Status) string {
	switch {
	case q.overdue.pending():
		return "messages wait: the partition cannot commit writes, for example because a disk is full"
	case s.Dead > 0 && q.deadLetterError != nil:
		return "cannot send dead letters: " + q.deadLetterError.Error()
	case s.Backlog > 0 && q.readError != nil:
		return "cannot read messages: " + q.readError.Error()
	case s.WindowFull && q.config.Window < share.MaxWindow:
		return fmt.Sprintf("new messages wait: the queue's owner has used up its share of the memory account groups, "+
			"which limits unfinished messages to %d", q.config.Window)
	case s.WindowFull:
		return fmt.Sprintf("new messages wait: %d earlier ones are locked, delayed, dead or waiting for their key", q.config.Window)
	case s.UnknownKey:
		return "new messages wait for a locked one whose key is unknown, because compaction has deleted it"
	case s.LocksFull:
		return fmt.Sprintf("messages wait: %d are locked, which is the limit (%s)", s.Locked, wire.QueueMaxLocks)
	}
	return ""
}

// observe updates the history. It requires q.mu.
func (q *Local) observe() {
	d := q.dispatcher
	attended := d.HasLocks() || q.waiters.Len()+q.standby.Len() > 0
	q.history.Observe(time.Duration(q.now)*time.Microsecond, diagnosis.QueueSample{
		Attended: attended, Waiting: !attended && q.readError == nil && q.available(),
		Discarded: d.Counters.Discarded, Trimmed: d.Counters.Trimmed,
	})
}

// Diagnose returns what the diagnosis needs to know of the queue. It does no I/O.
func (q *Local) Diagnose() (state diagnosis.Queue, open bool) {
	err := q.update(func(d *share.Dispatcher) {
		q.observe()
		state = q.history.State(time.Duration(q.now)*time.Microsecond, d.Status().Backlog)
	})
	return state, err == nil
}
