package queue

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/deliverat"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

const (
	// minDelayStep bounds how often a delayed message is read.
	minDelayStep = time.Second
	// maxReadAhead limits by how many messages a read is extended to pass delayed ones.
	maxReadAhead = 512
	// timesPerStatus limits the messages that one status reads.
	timesPerStatus = 4096
)

// delayStep returns the longest delay within the window. Without a timetable, the write that follows it must renew the hold on retention.
func (c *Config) delayStep() uint64 {
	if c.KeepUnread == 0 {
		return share.MaxDelayStep
	}
	return min(microseconds(max(c.KeepUnread/2, minDelayStep)), share.MaxDelayStep)
}

// readSchedule decodes the delivery times of the last read, which began at from, outside Local.mu. It omits the messages that cannot be
// locked, since a batch is read again whenever some of its messages are due.
func (a *localAcquisition) readSchedule(from uint64) error {
	a.q.mu.Lock()
	unready := a.q.dispatcher.Unready(share.Span{From: from, To: a.reader.result.Next})
	a.q.mu.Unlock()
	times := a.Schedule.Times[:0]
	for i := range a.reader.batches {
		b := &a.reader.batches[i]
		needed := func(offset uint64) bool { return b.From <= offset && offset < b.To && !unready.Has(offset) }
		add := func(offset uint64, value []byte) {
			if needed(offset) {
				at, err := parseDeliveryTime(value, record.BaseTimestamp(b.Data))
				times = append(times, share.DeliveryTime{Offset: offset, At: at, Invalid: err != nil})
			}
		}
		if a.form == reader.AsStored && record.IsPacked(b.Data) {
			count := uint32(b.Len() - unready.Count(b.Span))
			if count > 0 && isSparse(count, record.MessageCount(b.Data)) { // the reply then needs no second pass over the whole batch
				b.Data = recordbatch.AppendSubset(slices.Clone(b.Data[:record.HeaderSize]), b.Data[record.HeaderSize:], needed)
			}
			if err := recordbatch.EachHeader(b.Data[record.HeaderSize:], deliverat.IsName, add); err != nil {
				return fmt.Errorf("decode the batch at offset %d: %w", b.From, err)
			}
			continue
		}
		for m := range wire.Batch(b.Data).Messages() {
			if !needed(m.Offset) {
				continue
			}
			if value, found := deliveryHeader(&m); found {
				add(m.Offset, value)
			}
		}
	}
	cfg := &a.q.s.cfg
	a.Schedule = share.Schedule{Times: times, Unread: unready, Wall: cfg.Clock.Now(), MaxStep: cfg.delayStep()}
	return nil
}

// checkClockStep keeps messages from being late after the wall clock has stepped forward. It requires q.mu.
func (q *Local) checkClockStep() {
	if !q.allowDelays {
		return
	}
	if offset := int64(q.s.cfg.Clock.Now() - q.now); offset-q.wallOffset >= clock.StepLimit.Microseconds() {
		q.dispatcher.RecheckSchedule()
		q.wallOffset = offset
	}
}

// dueSearch saves a status from reading the same headers again. Its times are of the wall clock, in µs.
type dueSearch struct {
	// No unfinished message below from is due before until.
	from, until uint64
	// found is the last result, with the time since which the message is due.
	found datedOffset
}

// oldestDue returns the lowest unfinished message that is due, with the later of its append time and its delivery time. The time is 0 if
// it finds none, and the next call continues that search. After an error, the offset is that of the first message that may be due.
func (q *Local) oldestDue(ctx context.Context) (datedOffset, error) {
	found, err := q.searchDue(ctx, 1) // which is enough while workers read the headers
	if err != nil || found.time != 0 {
		return found, err
	}
	return q.searchDue(ctx, timesPerStatus)
}

// searchDue continues the search of oldestDue with one read of up to count messages.
func (q *Local) searchDue(ctx context.Context, count uint64) (datedOffset, error) {
	now := q.s.cfg.Clock.Now()
	var search dueSearch
	var unread share.Span
	if err := q.update(func(d *share.Dispatcher) {
		search = q.dueSearch
		if now >= search.until {
			search.from = 0
			search.until = math.MaxUint64
		}
		if at, ok := d.NextDue(); ok {
			search.until = min(search.until, now+at-min(at, q.now))
		}
		if first, ok := d.FirstUnscheduled(share.Span{From: search.from, To: math.MaxUint64}); ok {
			unread = share.Span{From: first, To: first + count}
		}
	}); err != nil || unread.Len() == 0 {
		return datedOffset{}, err
	}
	if search.found.time != 0 && search.found.offset == unread.From {
		return search.found, nil
	}
	times, next, err := q.part.readDueTimes(ctx, unread)
	if err != nil {
		return datedOffset{offset: unread.From}, err
	}
	search.from = next
	search.found = datedOffset{}
	err = q.update(func(d *share.Dispatcher) {
		for _, m := range times {
			if m.time > now {
				search.until = min(search.until, m.time)
			} else if _, ok := d.FirstUnscheduled(share.Span{From: m.offset, To: m.offset + 1}); ok {
				search.from = m.offset
				search.found = m
				break
			}
		}
		q.dueSearch = search
	})
	return search.found, err
}

// readDueTimes returns when the first messages of a span are due, and the offset after them. Its error is that of Read.
func (p localPartition) readDueTimes(ctx context.Context, s share.Span) (times []datedOffset, next uint64, _ error) {
	r, err := p.newQueueReader(ctx, p.s.cfg.Store.NewBudget(nil), store.ShortPoll)
	if err != nil {
		return nil, 0, err
	}
	defer r.close()
	if err := r.read(ctx, s, reader.AsMessages, store.ShortPoll); err != nil {
		return nil, 0, err
	}
	for _, b := range r.batches {
		for m := range wire.Batch(b.Data).Messages() {
			at, _ := deliveryTime(&m) // a message with an invalid time is due for its rejection
			times = append(times, datedOffset{m.Offset, max(at, m.Timestamp)})
		}
	}
	return times, r.result.Next, nil
}
