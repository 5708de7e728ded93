package segment

import (
	"cmp"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/storage/journal"
)

// round is one call of Flush.
type round struct {
	logs  []roundLog
	index map[*Log]int // into logs

	entries           []journal.Entry // of the logs in journaled
	journaled, direct []logSync
}

// roundLog is a log that a round has written to.
type roundLog struct {
	l   *Log
	run appendRun
	err error // of its flush
}

// rounds recycles their memory, so that a round of journaled writes allocates nothing.
var rounds = sync.Pool{New: func() any { return &round{index: map[*Log]int{}} }}

// Flush is one flush round: it does the remaining writes, in order, then flushes every
// file that they touched once, at most parallel files at a time, or the journal
// in their place (journal.go). Each write's outcome is its Err; the result is
// the first of them.
func Flush(ws []*Write, parallel int) (first error) {
	r := rounds.Get().(*round)
	defer r.release()
	writeRemaining(ws, parallel)
	r.collect(ws)
	r.commit(parallel)
	for _, w := range ws {
		if i, ok := r.index[w.l]; ok && w.err == nil {
			w.err = r.logs[i].err
		}
		first = cmp.Or(first, w.err)
	}
	return first
}

func (r *round) release() {
	for _, g := range r.logs {
		delete(r.index, g.l) // clear would take as long as the widest round so far
	}
	clear(r.logs)
	clear(r.entries)
	clear(r.journaled)
	clear(r.direct)
	*r = round{logs: r.logs[:0], index: r.index, entries: r.entries[:0], journaled: r.journaled[:0], direct: r.direct[:0]}
	rounds.Put(r)
}

// writeRemaining does the writes that TryAppend has left. Different logs are written concurrently, because a truncation needs flushes.
func writeRemaining(ws []*Write, parallel int) {
	if !slices.ContainsFunc(ws, func(w *Write) bool { return !w.done() }) {
		return
	}
	var logs []*Log
	remaining := map[*Log][]*Write{}
	for _, w := range ws {
		if w.done() {
			continue
		}
		if remaining[w.l] == nil {
			logs = append(logs, w.l)
		}
		remaining[w.l] = append(remaining[w.l], w)
	}
	atOnce(len(logs), parallel, func(i int) {
		for _, w := range remaining[logs[i]] {
			wait := w.l.beginWait()
			w.flushed = true
			_ = w.Do() // it keeps its outcome
			wait.End()
		}
	})
}

// collect finds what has been written to each log.
func (r *round) collect(ws []*Write) {
	for _, w := range ws {
		i, found := r.index[w.l]
		if !found && w.err != nil {
			continue
		}
		if !found {
			i = len(r.logs)
			r.index[w.l] = i
			r.logs = append(r.logs, roundLog{l: w.l})
		}
		r.logs[i].run.add(w)
	}
}

// commit makes the writes durable.
func (r *round) commit(parallel int) {
	j := r.readyJournal()
	for i := range r.logs {
		r.assign(&r.logs[i], j)
	}
	switch {
	case len(r.journaled) == 0:
		r.sync(r.direct, parallel)
	case len(r.direct) == 0:
		r.appendTo(j, parallel)
	default:
		steps := [...]func(){func() { r.appendTo(j, parallel) }, func() { r.sync(r.direct, parallel) }}
		atOnce(len(steps), parallel, func(i int) { steps[i]() })
	}
}

// readyJournal returns the journal of the logs, or nil if it takes no records.
func (r *round) readyJournal() *journal.Journal {
	var j *journal.Journal
	small := 0
	for i := range r.logs {
		g := &r.logs[i]
		j = cmp.Or(j, g.l.o.Journal)
		if g.l.o.Journal != nil && !g.run.direct {
			small++
		}
	}
	if j == nil || !j.Ready(small) {
		return nil
	}
	return j
}

// assign decides whether a log's run goes to the journal.
func (r *round) assign(g *roundLog, j *journal.Journal) {
	flush := logSync{l: g.l, awaited: true}
	switch {
	case j == nil || g.l.o.Journal != j:
	case g.l.journaled == nil:
		flush.count(g.l.createGuard) // this round's flush of the log makes it durable
	case !g.run.direct:
		if e, ok := g.l.journalEntry(&g.run); ok {
			r.entries = append(r.entries, e)
			r.journaled = append(r.journaled, flush)
			return
		}
	}
	r.direct = append(r.direct, flush)
}

// appendTo flushes the logs themselves if the journal declines.
func (r *round) appendTo(j *journal.Journal, parallel int) {
	wait := r.journaled[0].l.beginWait()
	durable := j.Append(r.entries)
	wait.End()
	if !durable {
		r.sync(r.journaled, parallel)
		return
	}
	for _, g := range r.journaled {
		g.l.journaled.end = r.logs[r.index[g.l]].run.end
	}
}

// sync flushes logs. Many of them share a flush of the volume, so that a wide round does not hold up the next one.
func (r *round) sync(logs []logSync, parallel int) {
	if len(logs) == 0 {
		return
	}
	flushes := 0
	for _, g := range logs {
		g.l.mu.RLock()
		flushes += len(g.l.dirty) + len(g.l.dirtyDir)
		g.l.mu.RUnlock()
	}
	logs[0].l.o.Handles.ExpectFlushes(flushes)
	syncLogs(logs, parallel)
	for _, g := range logs {
		r.logs[r.index[g.l]].err = g.err
	}
}
