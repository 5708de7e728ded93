package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
)

const (
	// The size of a fetch grows while responses arrive quickly, and starts over after an error, so that a slow link does not time out.
	minFetchBytes, maxFetchBytes = 256 << 10, 16 << 20
	quickResponse                = time.Second
	// fetchesPerSecond sizes the fetches of a mirror with a rate limit.
	fetchesPerSecond = 4

	// longWait is how long the source holds an empty fetch. shortWait applies while a partition waits to be included or promoted.
	longWait, shortWait = 500 * time.Millisecond, 10 * time.Millisecond
	// maxFetchPause ends sessions before the transport can replace their idle connection without an error.
	maxFetchPause = 20 * time.Second
	// appendTimeout is a last resort: a primary that cannot commit loses its term much earlier.
	appendTimeout = time.Minute
)

// fetcher copies from one broker of the source, with one fetch in flight for all its sessions. It does not wait for their commits, so a
// partition without a quorum delays no other. It ends with its last session.
type fetcher struct {
	c         *copier
	broker    source.Broker
	wake      chan struct{} // capacity 1
	forwarder forwarder

	size      int // of the next fetch; this block belongs to run
	lastFetch time.Time

	sessions  []*session // guarded by c.mu, as is appending
	appending int        // bytes
}

func newFetcher(c *copier, id int32) *fetcher {
	broker := source.Broker{Client: c.source, ID: id}
	c.budget.fetchers.Add(1)
	return &fetcher{
		c: c, broker: broker, wake: make(chan struct{}, 1), size: minFetchBytes, lastFetch: time.Now(),
		forwarder: forwarder{c: c, broker: broker, wake: make(chan struct{}, 1), ready: map[*session]struct{}{}},
	}
}

func (f *fetcher) run(ctx context.Context) {
	defer f.c.budget.fetchers.Add(-1)
	forwarding, stop := context.WithCancel(ctx)
	defer stop()
	f.c.workers.Go(func() { f.forwarder.run(forwarding) })
	for {
		unverified, alive := f.prune(ctx)
		if !alive {
			return
		}
		if len(unverified) > 0 {
			f.verify(ctx, unverified)
		}
		if r, pause := f.plan(); r == nil {
			awaitFor(ctx, f.wake, pause)
		} else if f.fetch(ctx, r); r.converted == 0 {
			awaitFor(ctx, f.wake, shortWait-time.Since(r.sent)) // a source may answer empty fetches at once
		}
	}
}

// prune drops the sessions that have ended, and returns the new ones. It unregisters a fetcher that holds nothing.
func (f *fetcher) prune(ctx context.Context) (unverified []*session, alive bool) {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	stale := time.Since(f.lastFetch) > maxFetchPause
	f.sessions = slices.DeleteFunc(f.sessions, func(s *session) bool {
		if ctx.Err() != nil || stale && s.phase != verifying {
			s.end(nil)
		} else if s.phase == verifying {
			unverified = append(unverified, s)
		}
		return s.phase == ended
	})
	if stale {
		f.lastFetch = time.Now()
	}
	if alive = ctx.Err() == nil && (len(f.sessions) > 0 || f.appending > 0); !alive {
		delete(f.c.fetchers, f.broker.ID)
	}
	return unverified, alive
}

// verify compares the bounds of the source's logs with the copies.
func (f *fetcher) verify(ctx context.Context, sessions []*session) {
	current, stored := map[source.Partition]int32{}, map[source.Partition]int32{}
	for _, s := range sessions {
		if current[s.copy.name] = s.epoch; s.began.Epoch >= 0 {
			stored[s.copy.name] = s.began.Epoch
		}
	}
	var starts, ends map[source.Partition]source.Offset
	epochEnds, failure := source.EndsOfEpochs(ctx, f.broker, current, stored)
	if failure == nil {
		starts, failure = source.ListBounds(ctx, f.broker, current, source.Start)
	}
	if failure == nil {
		ends, failure = source.ListBounds(ctx, f.broker, current, source.End)
	}
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	for _, s := range sessions {
		start, end, epochEnd := starts[s.copy.name], ends[s.copy.name], epochEnds[s.copy.name]
		err := cmp.Or(failure, epochEnd.Err, start.Err, end.Err)
		if err == nil {
			s.copy.sourceEnd, err = end.At, checkContinuation(s.began, end, epochEnd)
		}
		switch first := uint64(start.At); {
		case err != nil || s.phase == ended:
			s.end(err)
		case start.At > end.At:
			s.end(badBounds(start.At, end.At, s.next))
		case first > s.next:
			f.skipTo(ctx, s, first)
		case first < s.next:
			s.phase = probing
		default:
			s.phase = fetching
			s.copy.part.SetSourceStart(first)
		}
	}
}

// skipTo passes the offsets before the source's log start. It requires c.mu.
func (f *fetcher) skipTo(ctx context.Context, s *session, start uint64) {
	pc, now := s.copy, f.c.Clock.Now()
	gap, err := convert.Gap(s.next, start)
	if err != nil {
		s.end(stopf("the source's log start %d: %v", start, err))
		return
	}
	w := write{records: gap}
	if s.next == s.start || followsLogStart(f.c.settings) {
		w.trim = start
	} else if pc.topic.Kafka.Compacted() && pc.needsTombstones(s.next, now) { // retention ignores delete.retention.ms
		s.end(missedTombstone(s.next, "this copy retains older ones"))
		return
	}
	if s.next > 0 || pc.timestamp(pc.caughtUp, now) != 0 { // otherwise this is where the first copy begins
		w.skipped = start - s.next
	}
	s.next, s.phase = start, fetching
	pc.part.SetSourceStart(start)
	f.append(ctx, s, w)
}

var errUploadsBehind = errors.New("copying waits for uploads to the object store: see `whippet tier status`")

// plan returns the next fetch, or how long to wait for one.
func (f *fetcher) plan() (*fetch, time.Duration) {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	rate, share := f.c.settings.Rate, f.c.budget.share()
	f.c.rate.SetRate(int64(rate))
	if delay := f.c.rate.Reserve(0); delay > 0 {
		return nil, min(delay, longWait)
	}
	// Half of the share is for a response and its converted records, and half for those that await their commit.
	if f.appending > share/2 {
		f.c.Memory[memory.Mirror].Refuse()
		return nil, longWait
	}
	size := min(f.size, share/4)
	if rate != 0 {
		size = int(min(uint64(size), rate/fetchesPerSecond+1))
	}
	r := newFetch(size)
	slices.SortFunc(f.sessions, compareTurns)
	for _, s := range f.sessions {
		if s.phase == verifying || s.copy.appending > r.partitionBytes() {
			r.hurry()
		} else if s.phase != ended && f.c.Upkeep.Partition(s.copy.part).UploadsBehind() {
			s.copy.problem = errUploadsBehind
		} else if s.phase != ended {
			r.add(s)
		}
	}
	if len(r.asked) == 0 {
		return nil, longWait
	}
	return r, 0
}

// fetch sends a request, and appends what it brings.
func (f *fetcher) fetch(ctx context.Context, r *fetch) {
	reserved := 2 * int(r.req.MaxBytes)
	f.c.budget.take(reserved)
	defer f.c.budget.give(reserved)
	err := r.execute(ctx, f.broker, f.c.MaxBatch)
	if f.lastFetch = time.Now(); err != nil {
		f.size = minFetchBytes
	} else if r.bytes >= r.partitionBytes()/2 && time.Since(r.sent) < quickResponse {
		f.size = min(2*f.size, maxFetchBytes)
	}
	if err == nil {
		f.checkProbes(ctx, r)
	}
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	if err != nil {
		for _, s := range f.sessions { // also those that were left out: the next connection may reach another log
			s.end(err)
		}
		return
	}
	f.c.round++
	// A pause for a probe could end its session, whose successor would begin with the same probe.
	f.c.rate.Reserve(int64(r.bytes - r.probed))
	for i := range r.asked {
		if a := &r.asked[i]; a.session.phase != ended {
			if err := f.accept(ctx, r, a); err != nil {
				a.session.end(err)
			}
		}
	}
}

// accept takes one partition's part of a response. It requires c.mu.
func (f *fetcher) accept(ctx context.Context, r *fetch, a *askedPartition) error {
	s, now := a.session, f.c.Clock.Now()
	if a.err != nil || a.deferred {
		return a.err
	}
	s.phase = fetching
	if a.converted.Missing && s.copy.needsTombstones(s.next, now) {
		if err := checkTombstones(s.copy.topic, s.copy.lag(s.copy.caughtUp, now), s.next); err != nil {
			return err
		}
	}
	w := write{records: a.converted.Records, bytes: a.converted.Bytes}
	if len(w.records) > 0 {
		s.next, s.copy.served = a.converted.Next, f.c.round
		s.copy.totals.bytes += uint64(len(a.answer.RecordBatches))
		s.attribute(&a.converted, now)
	}
	start := uint64(max(0, a.answer.LogStartOffset))
	if s.copy.part.SetSourceStart(start); start > s.start && followsLogStart(f.c.settings) {
		w.trim = start
	}
	if len(w.records) > 0 || w.trim > 0 {
		f.append(ctx, s, w)
	}
	s.observeEnd(a.answer, r.sent, a.drainedFor)
	return a.invalid
}

// write is a change of a partition's log.
type write struct {
	records []store.MirrorRecord
	bytes   int
	skipped uint64 // offsets that the source has deleted too early
	trim    uint64 // the new log start; 0 = unchanged
}

// writeOverhead is the memory of a write without its records, mostly its goroutine.
const writeOverhead = 4 << 10

// append starts a write, which follows the session's earlier ones. It requires c.mu.
func (f *fetcher) append(ctx context.Context, s *session, w write) {
	pc, topic, held := s.copy, s.copy.topic, w.bytes+writeOverhead
	previous, submitted := s.submitted, make(chan struct{})
	s.submitted, s.start, pc.appending, f.appending = submitted, max(s.start, w.trim), pc.appending+held, f.appending+held
	f.c.budget.take(held)
	f.c.workers.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, appendTimeout)
		defer cancel()
		if previous != nil {
			await(ctx, previous)
		}
		for i, next := 0, f.c.Store.Catalog().NextProducerID(); i < len(w.records); i++ {
			w.records[i].NextProducerID = next
		}
		wait := pc.part.AppendMirrored(ctx, w.records)
		close(submitted)
		err := wait(ctx)
		if err != nil {
			w.skipped = 0
		}
		// Also after a failure, since the disk may be full of these records.
		if at := pc.part.MirrorPosition(); min(w.trim, at.End) > at.Start && !at.Ended {
			_, untrimmed := pc.part.DeleteRecords(ctx, topic, int64(min(w.trim, at.End)))
			err = cmp.Or(err, untrimmed)
		}
		if w.skipped > 0 {
			f.c.Logger.Warn("the source deleted records before they were mirrored",
				"mirror", f.c.name, "topic", pc.name.Topic, "partition", pc.name.ID, "offsets", w.skipped)
		}
		f.appended(s, held, w.skipped, err)
	})
}

func (f *fetcher) appended(s *session, held int, skipped uint64, err error) {
	f.c.budget.give(held)
	defer task.Signal(f.wake)
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	s.copy.appending, f.appending = s.copy.appending-held, f.appending-held
	if skipped > 0 {
		s.copy.totals.skipped += skipped
		s.copy.totals.lastSkip = time.Now()
	}
	if err != nil {
		s.end(fmt.Errorf("append to the local log: %w", err))
	} else if s.phase != ended {
		s.copy.problem, s.copy.backoff = nil, 0
		s.observeApplied()
	}
}
