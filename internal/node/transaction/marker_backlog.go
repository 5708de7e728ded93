package transaction

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/txn"
)

const (
	// backlogBatch is how many markers of its backlog a participant gets at a time, once it has applied one.
	backlogBatch = 64
	// backlogReportInterval is how often a participant that takes no markers is logged.
	backlogReportInterval = 10 * time.Second
)

// markerBacklog queues the markers that could not be delivered at once, by participant. Each queue has one goroutine, which probes with one
// marker. So an unavailable participant costs the same calls and goroutines however many transactions wait for it. The coordinators'
// memory limits bound the queues. The zero value is empty.
type markerBacklog struct {
	mu     sync.Mutex
	queues map[txn.Participant]markerQueue // a key exists while its goroutine runs
}

type markerQueue struct {
	deliveries []*delivery
	stalled    bool // the last attempt has failed
}

// add appends to a participant's queue, and reports whether that needs a goroutine.
func (b *markerBacklog) add(p txn.Participant, d *delivery) (created bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queues == nil {
		b.queues = map[txn.Participant]markerQueue{}
	}
	q, exists := b.queues[p]
	b.queues[p] = markerQueue{append(q.deliveries, d), q.stalled}
	return !exists
}

// take removes up to n deliveries from a queue. If there are none, it deletes the queue, whose goroutine must then end.
func (b *markerBacklog) take(p txn.Participant, n int) []*delivery {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[p]
	if n = min(n, len(q.deliveries)); n == 0 {
		delete(b.queues, p)
		return nil
	}
	b.queues[p] = markerQueue{q.deliveries[n:], q.stalled}
	return q.deliveries[:n:n]
}

// putBack returns deliveries to the end of their queue, so that they cannot block the others.
func (b *markerBacklog) putBack(p txn.Participant, deliveries []*delivery, stalled bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queues[p] = markerQueue{append(b.queues[p].deliveries, deliveries...), stalled}
}

func (b *markerBacklog) isStalled(p txn.Participant) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.queues[p].stalled
}

// postponeMarker hands a marker to the backlog. It does not block.
func (s *Service) postponeMarker(p txn.Participant, d *delivery) {
	if s.markerBacklog.add(p, d) {
		s.tasks.Go(func() { s.drainBacklog(p) })
	}
}

// drainBacklog delivers a participant's queue until that is empty.
func (s *Service) drainBacklog(p txn.Participant) {
	var cursor route.Cursor
	reportAt := time.Now().Add(backlogReportInterval)
	for size := 1; ; {
		batch := s.markerBacklog.take(p, size)
		if len(batch) == 0 {
			return
		}
		failed := s.deliverBatch(p, batch, &cursor)
		stalled := len(failed) == len(batch)
		if s.markerBacklog.putBack(p, failed, stalled); !stalled {
			size, reportAt = backlogBatch, time.Now().Add(backlogReportInterval)
			continue
		}
		if size = 1; time.Now().After(reportAt) {
			s.reviewBacklog(p)
			reportAt = time.Now().Add(backlogReportInterval)
		}
		if !clock.Sleep(s.tasks.Context(), markerPause) {
			return
		}
	}
}

// deliverBatch makes one attempt for each delivery, and returns those that have failed.
func (s *Service) deliverBatch(p txn.Participant, batch []*delivery, cursor *route.Cursor) (failed []*delivery) {
	var wg sync.WaitGroup
	targets := make([]markerTarget, len(batch))
	for i, d := range batch {
		targets[i] = markerTarget{Participant: p, cursor: *cursor}
		wg.Go(func() { s.attemptDelivery(d, []*markerTarget{&targets[i]}) })
	}
	wg.Wait()
	for i, d := range batch {
		if *cursor = targets[i].cursor; !targets[i].applied {
			failed = append(failed, d)
		}
	}
	return failed
}

// reviewBacklog drops the deliveries of terms that have ended, since the next leader starts over, and logs the others.
func (s *Service) reviewBacklog(p txn.Participant) {
	waiting := s.markerBacklog.take(p, math.MaxInt) // not empty: a delivery has just failed
	waiting = slices.DeleteFunc(waiting, func(d *delivery) bool { return !d.Current() })
	if s.markerBacklog.putBack(p, waiting, true); len(waiting) > 0 {
		s.backlogLog.Log(s.cfg.Logger.Warn, "transactions cannot complete, and their producers wait: a participant is unavailable",
			participantLabels(p, "transactions", len(waiting))...)
	}
}

// participantLabels returns the attributes of a log line about a participant.
func participantLabels(p txn.Participant, more ...any) []any {
	if p.IsCoordinator() {
		return append([]any{"coordinator", p.Partition}, more...)
	}
	return append([]any{"stream", p.Stream, "topic", p.Topic, "partition", p.Partition}, more...)
}
