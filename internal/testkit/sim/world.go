package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/zeebo/xxh3"
)

// world is simulated time, chance, and the record of what happened. Everything in a run happens in an event, one after the
// other; an event takes no time.
type world struct {
	journaled bool // see hasJournal

	rng    *rand.Rand
	now    time.Duration
	events events
	count  uint64 // of events ever planned: those of one moment happen in the order in which they were planned

	lines   []string
	detail  bool            // the trace has the requests of the clients too
	sum     uint64          // over everything that happened
	rotten  map[string]bool // files that are corrupt on one replica
	failure string          // the first thing that must not be; it ends the run
}

func newWorld(seed uint64) *world {
	return &world{rng: rand.New(rand.NewPCG(seed, 0)), rotten: map[string]bool{}, journaled: hasJournal(seed)}
}

type event struct {
	at    time.Duration
	order uint64
	do    func()
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.order < o.order }

// events is a heap, the next one first.
type events []event

func (q *events) push(e event) {
	*q = append(*q, e)
	h := *q
	for i := len(h) - 1; i > 0; {
		up := (i - 1) / 2
		if !h[i].before(&h[up]) {
			return
		}
		h[i], h[up] = h[up], h[i]
		i = up
	}
}

func (q *events) pop() event {
	h := *q
	first, last := h[0], len(h)-1
	h[0], h[last] = h[last], event{}
	h = h[:last]
	*q = h
	for i := 0; ; {
		least := 2*i + 1
		if least >= last {
			return first
		}
		if right := least + 1; right < last && h[right].before(&h[least]) {
			least = right
		}
		if !h[least].before(&h[i]) {
			return first
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}

// after plans something.
func (w *world) after(d time.Duration, do func()) { w.at(w.now+d, do) }

func (w *world) at(t time.Duration, do func()) {
	w.count++
	w.events.push(event{max(t, w.now), w.count, do})
}

// every does something again and again.
func (w *world) every(d time.Duration, do func()) {
	w.after(d, func() {
		do()
		w.every(d, do)
	})
}

// run lets time pass, until then or until something failed.
func (w *world) run(until time.Duration) {
	for w.failure == "" && len(w.events) > 0 && w.events[0].at <= until {
		e := w.events.pop()
		w.now = e.at
		e.do()
	}
	if w.failure == "" {
		w.now = max(w.now, until)
	}
}

// between is a random time.
func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.rng.Int64N(int64(most-least)+1))
}

// chance is true once in n times.
func (w *world) chance(n int) bool { return w.rng.IntN(n) == 0 }

// say adds a line to the trace.
func (w *world) say(who, format string, args ...any) {
	if w.failure != "" {
		return // which stays the last line
	}
	line := fmt.Sprintf("%10.6f  %-9s %s", w.now.Seconds(), who, fmt.Sprintf(format, args...))
	w.note(xxh3.HashString(line))
	w.lines = append(w.lines, line)
}

// tell adds a line that a trace has only with detail.
func (w *world) tell(who, format string, args ...any) {
	if w.detail && w.failure == "" {
		w.lines = append(w.lines, fmt.Sprintf("%10.6f  %-9s %s", w.now.Seconds(), who, fmt.Sprintf(format, args...)))
	}
}

// note adds to the sum what would be too much for the trace.
func (w *world) note(x uint64) { w.sum = (w.sum^x)*0x9e3779b97f4a7c15 + uint64(w.now) }

// fail ends the run with what must not be.
func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		failure := fmt.Sprintf(format, args...)
		w.say("FAILURE", "%s", failure)
		w.failure = failure
	}
}
