package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

const (
	// transactionWait is how long a cancellation waits for open transactions, and transactionPoll how often it checks them.
	transactionWait = 10 * time.Second
	transactionPoll = 20 * time.Millisecond
	// cancelsPerCommit keeps the outcomes of a long cancellation from piling up before those of the workers.
	cancelsPerCommit = 2048
)

// These are no transient statuses, which clients would repeat until their deadline, and without the reason.
var (
	errHidden = command.Refusef(wire.ErrInvalidQueue,
		"an open transaction hides newer messages from the queue: cancel again after it has ended")
	errScattered = command.Refusef(wire.ErrInvalidQueue,
		"too many messages behind the queue's backlog have been canceled: let a worker reduce the backlog, and then cancel again")
	// A repetition after the recovery would cancel another record.
	errOffsetsMove = command.Refusef(wire.ErrInvalidQueue,
		"the topic is being restored or recovered, which can change its offsets: cancel by key, or look up the offset again afterwards")
)

// CancelResult is what became of a message that was to be canceled.
type CancelResult = share.CancelResult

// The results of [Local.Cancel].
const (
	Canceled        = share.Canceled
	AlreadyFinished = share.AlreadyFinished
	NotScheduled    = share.NotScheduled
	NoSuchMessage   = share.NoSuchMessage
)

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
	t := share.DeliveryTime{Offset: offset}
	var unfinished bool
	err = q.update(func(d *share.Dispatcher) { unfinished = d.Unfinished(offset) })
	if err == nil && unfinished {
		err = q.visitMessage(ctx, offset, func(m *wire.MessageView) { t = scannedTime(m) }) // it may not be in the timetable yet
	}
	if err == nil {
		// With all its entries, the block's bounds no longer include the canceled time.
		err = q.scanAll(ctx, func(d *share.Dispatcher) share.Span { return d.UnreadEntries(one) })
	}
	if err != nil {
		return NotScheduled, err
	}
	var result CancelResult
	var held bool
	err = q.commitAfter(ctx, func(d *share.Dispatcher) {
		held = q.held()
		if !held {
			result = d.Cancel(t)
		}
	})
	switch {
	case held:
		return NotScheduled, errOffsetsMove
	case err == nil && result == share.TooScattered:
		return NotScheduled, errScattered
	}
	return result, err
}

// CancelKey is Cancel for all scheduled messages with a key that the log had before the call. After an error, some may be canceled
// unless it is status 58, and the next call has only the rest to do.
func (q *Local) CancelKey(ctx context.Context, key []byte) (canceled uint64, _ error) {
	err := q.awaitTransactions(ctx, q.part.Machine().Ends().Next)
	if err != nil {
		return 0, err
	}
	c := keyCancellation{q: q, key: key}
	err = c.run(ctx)
	commitErr := c.commit(ctx)
	switch {
	case err == nil && commitErr == nil:
		return c.committed, nil
	case c.committed+c.uncommitted == 0:
		return 0, cmp.Or(err, commitErr)
	case commitErr == nil && errors.Is(err, errScattered):
		return c.committed, fmt.Errorf("only %d were canceled: %w", c.committed, err)
	}
	return c.committed, wire.ErrTransientNotCommitted
}

// awaitTransactions waits until no open transaction hides the messages below an offset. Their sends may have been acknowledged, so a
// cancellation must not pass over them.
func (q *Local) awaitTransactions(ctx context.Context, end uint64) error {
	ctx, cancel := context.WithTimeout(ctx, transactionWait)
	defer cancel()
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

// keyCancellation is one call of CancelKey.
type keyCancellation struct {
	q                      *Local
	key                    []byte
	committed, uncommitted uint64
}

func (c *keyCancellation) run(ctx context.Context) error {
	err := c.q.completeTimetable(ctx)
	if err != nil {
		return err
	}
	// A full timetable, or that of a mirror, lacks the messages that are still unscanned.
	end := c.q.part.Machine().Ends().Readable
	var unscanned share.Span
	err = c.q.update(func(d *share.Dispatcher) { unscanned = d.Unscanned(end) })
	for err == nil && unscanned.Len() > 0 {
		unscanned.From, err = c.cancelFirst(ctx, unscanned.Head(keysPerRead))
	}
	if err == nil {
		err = c.q.completeTimetable(ctx) // with the entries of what workers have scheduled meanwhile
	}
	search := share.KeySearch{Hash: xxh3.Hash(c.key)}
	for complete := false; err == nil && !complete; {
		search.Offsets = search.Offsets[:0]
		err = c.q.update(func(d *share.Dispatcher) { complete = d.Search(&search) })
		if err == nil {
			err = c.cancelAmong(ctx, search.Offsets)
		}
	}
	return err
}

// cancelAmong reads some ascending offsets, nearby ones together.
func (c *keyCancellation) cancelAmong(ctx context.Context, offsets []uint64) error {
	for len(offsets) > 0 {
		s := share.Span{From: offsets[0], To: offsets[0] + 1}
		for _, offset := range offsets[:min(len(offsets), keysPerRead)] {
			if offset < s.From+keysPerRead {
				s.To = offset + 1
			}
		}
		next, err := c.cancelFirst(ctx, s)
		if err != nil {
			return err
		}
		for len(offsets) > 0 && offsets[0] < next {
			offsets = offsets[1:]
		}
	}
	return nil
}

// cancelFirst reads the first messages of a span, and cancels those with the key. It returns the offset at which to continue.
func (c *keyCancellation) cancelFirst(ctx context.Context, s share.Span) (next uint64, _ error) {
	var found []share.DeliveryTime
	next, err := c.q.scanFor(ctx, s, func(m *wire.MessageView) {
		stored := kafkarecord.Decode(m).Key
		if stored != nil && bytes.Equal(stored, c.key) {
			found = append(found, scannedTime(m))
		}
	})
	if err != nil {
		return 0, err
	}
	var scattered, held bool
	err = c.q.update(func(d *share.Dispatcher) {
		held = c.q.held()
		if held {
			return
		}
		for _, t := range found {
			result := d.Cancel(t)
			scattered = scattered || result == share.TooScattered
			if result == Canceled {
				c.uncommitted++
			}
		}
	})
	switch {
	case held: // the progress may have been copied already
		err = wire.ErrTransientNotAccepted
	case scattered:
		err = errScattered
	case err == nil && c.uncommitted >= cancelsPerCommit:
		err = c.commit(ctx)
	}
	return next, err
}

// commit also waits if there was nothing to cancel, since another request's cancellation may not be committed yet.
func (c *keyCancellation) commit(ctx context.Context) error {
	err := c.q.commitAfter(ctx, func(*share.Dispatcher) {})
	if err == nil {
		c.committed += c.uncommitted
		c.uncommitted = 0
	}
	return err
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
