package queue

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

const (
	// scanInterval spaces out the scans of new messages. Workers that keep up take most messages before that, so few are read twice.
	scanInterval = 100 * time.Millisecond
	// maxScans limits the reads that a node's queues start without a request, which share the consumers' memory. None of them waits for
	// the object store.
	maxScans = 4
)

// scanner is the state of the scans that a queue with delays runs without a worker: see [share.Dispatcher.Scanned].
type scanner struct {
	running bool
	nextAt  uint64 // of new messages
	err     error  // of the last scan
}

// nextScan returns the offsets to scan now, or else when to ask again. It requires q.mu.
func (q *Local) nextScan() (_ share.Span, entries bool, at uint64) {
	s, at := q.dispatcher.NeededEntries()
	if s.Len() > 0 {
		return s, true, at
	}
	s = q.dispatcher.NextScan(math.MaxUint64)
	if s.Len() > 0 && q.now < q.scanner.nextAt {
		return share.Span{}, false, min(at, q.scanner.nextAt)
	}
	return s, false, at
}

// startScan requires q.mu.
func (q *Local) startScan() {
	if !q.config.Timetable || q.scanner.running {
		return
	}
	s, _, at := q.nextScan()
	if s.Len() > 0 {
		q.scanner.running = q.s.tasks.Go(q.runScans)
	} else if at != math.MaxUint64 {
		q.schedule(at)
	}
}

// runScans ends when there is nothing to scan at the moment.
func (q *Local) runScans() {
	for {
		var s share.Span
		var entries bool
		err := q.update(func(*share.Dispatcher) {
			s, entries, _ = q.nextScan()
			q.scanner.running = s.Len() > 0
		})
		if err != nil || s.Len() == 0 {
			return
		}
		err = q.scanInTurn(s)
		var commit Commit
		_ = q.update(func(d *share.Dispatcher) { // the next round notices a closed queue
			q.noteScan(entries, s, err)
			commit = q.commitChanges()
		})
		// The outcomes of a long backlog must not pile up before those of the workers.
		for commit.pending() && q.ctx.Err() == nil {
			_ = commit.Wait(q.ctx)
		}
	}
}

func (q *Local) scanInTurn(s share.Span) error {
	ctx, cancel := context.WithTimeout(q.ctx, store.ReadWait)
	defer cancel()
	select {
	case q.s.scans <- struct{}{}:
		defer func() { <-q.s.scans }()
		_, err := q.scan(ctx, s, nil)
		return err
	case <-ctx.Done():
		return wire.ErrTransientNotAccepted
	}
}

// noteScan decides when the next scan may start. It requires q.mu.
func (q *Local) noteScan(entries bool, s share.Span, err error) {
	pause := unreadableDelay
	q.scanner.err = nil
	_, loading := errors.AsType[*tier.Pending](err)
	switch {
	case err == nil:
		pause = scanInterval
	case loading, errors.Is(err, wire.ErrTransientNotAccepted):
		pause = loadDelay
	default:
		q.scanner.err = err
	}
	switch {
	case entries && err != nil:
		q.dispatcher.PostponeEntries(s, microseconds(pause))
	case !entries && (err != nil || s.To >= q.part.Machine().Ends().Readable):
		q.scanner.nextAt = q.now + microseconds(pause)
	}
}

// scan passes the first messages of a span to the dispatcher, and before that to visit, which may be nil. It returns the offset at which to
// continue. Its error is that of Read.
func (q *Local) scan(ctx context.Context, s share.Span, visit func(*wire.MessageView)) (next uint64, _ error) {
	r, err := q.part.newQueueReader(ctx, q.s.cfg.Store.NewBudget(nil), store.ShortPoll)
	if err != nil {
		return 0, err
	}
	defer r.close()
	err = r.read(ctx, s, reader.AsMessages, store.ShortPoll)
	if err != nil {
		return 0, err
	}
	times := make([]share.DeliveryTime, 0, r.result.Count)
	for _, b := range r.batches {
		for m := range wire.Batch(b.Data).Messages() {
			times = append(times, scannedTime(&m))
			if visit != nil {
				visit(&m)
			}
		}
	}
	return r.result.Next, q.update(func(d *share.Dispatcher) { d.Scanned(share.Span{From: s.From, To: r.result.Next}, times) })
}

func scannedTime(m *wire.MessageView) share.DeliveryTime {
	at, err := deliveryTime(m)
	t := share.DeliveryTime{Offset: m.Offset, At: at, Invalid: err != nil}
	if at != 0 {
		t.KeyHash = xxh3.Hash(kafkarecord.Decode(m).Key)
	}
	return t
}
