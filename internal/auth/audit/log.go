package audit

import (
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/loglimit"
)

const (
	queueLength = 8192
	// adminReserve is the part of the queue that only administration may use, so that a flood of denials cannot hide a change.
	adminReserve = 1024
	// window is how long the repetitions of an event are counted before they are written.
	window = time.Minute
	// maxRepeated bounds the events whose repetitions are counted. Further ones get a line each.
	maxRepeated = 8192
	// sweepInterval is how often windows are ended and lost events are reported.
	sweepInterval = time.Second
	// closeWait bounds the wait for a file that hangs.
	closeWait = 5 * time.Second
)

// Config of a [Log].
type Config struct {
	// File gets one line per call of Write, from one goroutine. A failed Write must leave no partial line.
	File   io.WriteCloser
	Node   string
	Kinds  []Kind
	Logger *slog.Logger
}

// Log is an audit log, safe for concurrent use. A nil Log records nothing.
//
// The first of several equal events is written at once. Those that follow within a minute become one more line, with their count.
type Log struct {
	cfg      Config
	queue    chan entry
	dropped  atomic.Uint64
	stop     chan struct{}
	stopped  chan struct{}
	failures *loglimit.Limit
	reported uint64 // how many of the dropped events the file mentions; owned by run

	mu     sync.Mutex
	recent map[Event]*repetitions
}

type repetitions struct {
	first, last time.Time
	count       uint64
}

// Start returns a log that owns cfg.File, and that the caller must close.
func Start(cfg Config) *Log {
	l := &Log{
		cfg: cfg, queue: make(chan entry, queueLength), stop: make(chan struct{}), stopped: make(chan struct{}),
		failures: loglimit.New(1, time.Minute), recent: map[Event]*repetitions{},
	}
	go l.run()
	return l
}

// Wants reports whether events of a kind are recorded, so that a caller need not build the others.
func (l *Log) Wants(kind Kind) bool { return l != nil && slices.Contains(l.cfg.Kinds, kind) }

// Record adds an event, unless its kind is not selected. It never blocks.
func (l *Log) Record(e Event) {
	if !l.Wants(e.Kind) {
		return
	}
	e, now := e.bounded(), time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := l.recent[e]; r != nil {
		r.last = now
		r.count++
	} else if l.enqueue(entry{e, now, 1}) && e.Index == 0 && len(l.recent) < maxRepeated {
		l.recent[e] = &repetitions{first: now}
	}
}

// enqueue reports whether the entry was queued, and otherwise counts it as dropped. It requires l.mu.
func (l *Log) enqueue(e entry) bool {
	limit := queueLength
	if e.Kind != Admin {
		limit -= adminReserve
	}
	if len(l.queue) >= limit {
		l.dropped.Add(e.count)
		return false
	}
	l.queue <- e
	return true
}

// Dropped returns how many events were lost, because the queue was full or the file could not be written.
func (l *Log) Dropped() uint64 {
	if l == nil {
		return 0
	}
	return l.dropped.Load()
}

// Close writes what is queued or counted, and closes the file. If the file hangs, it gives up after five seconds.
func (l *Log) Close() {
	if l == nil {
		return
	}
	close(l.stop)
	select {
	case <-l.stopped:
	case <-time.After(closeWait):
		l.cfg.Logger.Error("the audit log is incomplete: its file does not respond", "queued", len(l.queue))
	}
}

func (l *Log) run() {
	defer close(l.stopped)
	sweeps := time.NewTicker(sweepInterval)
	defer sweeps.Stop()
	for {
		select {
		case e := <-l.queue:
			l.write(e)
		case <-sweeps.C:
			l.sweep(window)
		case <-l.stop:
			for range len(l.queue) {
				l.write(<-l.queue)
			}
			l.sweep(0)
			if err := l.cfg.File.Close(); err != nil {
				l.cfg.Logger.Error("cannot close the audit log", "error", err)
			}
			return
		}
	}
}

// sweep writes the repetitions of the events that were first seen at least age ago, and the number of newly dropped events.
func (l *Log) sweep(age time.Duration) {
	for _, e := range l.endWindows(age) {
		l.write(e)
	}
	if lost := l.dropped.Load() - l.reported; lost > 0 && l.writeLine(entry{Event{Kind: dropped}, time.Now(), lost}) {
		l.reported += lost
	}
}

func (l *Log) endWindows(age time.Duration) (ended []entry) {
	now := time.Now()
	l.mu.Lock()
	for e, r := range l.recent {
		if now.Sub(r.first) < age {
			continue
		}
		if delete(l.recent, e); r.count > 0 {
			ended = append(ended, entry{e, r.last, r.count})
		}
	}
	l.mu.Unlock()
	slices.SortFunc(ended, func(a, b entry) int { return a.at.Compare(b.at) })
	return ended
}

func (l *Log) write(e entry) {
	if !l.writeLine(e) {
		l.dropped.Add(e.count)
	}
}

func (l *Log) writeLine(e entry) bool {
	line, err := e.line(l.cfg.Node)
	if err == nil {
		_, err = l.cfg.File.Write(line)
	}
	if err != nil {
		l.failures.Log(l.cfg.Logger.Error, "cannot write the audit log: events are dropped", "error", err)
	}
	return err == nil
}
