package client

import (
	"fmt"
	"time"
)

// A send that is unanswered at its deadline has an unknown outcome. So a link does not write one whose reply would probably come too late:
// it fails as not written, which its producer can handle.

// latencyPeriod is the length of the two periods whose replies a link remembers.
const latencyPeriod = 15 * time.Second

var errNoTime = fmt.Errorf("%w: the server has been answering too slowly for the time that was left", errTimeout)

// sendLatency tracks the slowest recent reply to a send. The zero value has seen none.
type sendLatency struct {
	began             time.Time // of the current period
	current, previous time.Duration
}

func (s *sendLatency) observe(now time.Time, took time.Duration) {
	s.rotate(now)
	s.current = max(s.current, took)
}

// tooLate reports whether a call should not be written any more. It waits for its turn and then for its commit, and the slowest reply may
// have included only one of the two.
func (s *sendLatency) tooLate(now time.Time, c *call) bool {
	if c.maxMargin == 0 {
		return false
	}
	return c.deadline.Sub(now) < min(c.maxMargin, 2*s.slowest(now))
}

func (s *sendLatency) slowest(now time.Time) time.Duration {
	s.rotate(now)
	return max(s.current, s.previous)
}

func (s *sendLatency) rotate(now time.Time) {
	switch age := now.Sub(s.began); {
	case age >= 2*latencyPeriod:
		*s = sendLatency{began: now}
	case age >= latencyPeriod:
		*s = sendLatency{began: now, previous: s.current}
	}
}

func (l *link) slowestSend(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latency.slowest(now)
}

// mustAwaitReplies reports whether a send has too little time left to be written after those in flight. The sends of a connection wait
// for their turns one after the other, so each predecessor can add a wait.
func (k *laneCore) mustAwaitReplies(w *write, now time.Time) bool {
	if !k.sends || k.inFlight == 0 || w.ambiguous {
		return false
	}
	return w.due.Sub(now) < time.Duration(2+k.inFlight)*k.slowest
}

// removeLateSends returns the queued calls that are too late to be written. It requires l.mu, and the caller must complete them.
func (l *link) removeLateSends(now time.Time) (late []*call) {
	for i := 0; i < len(l.queue); { // release can append to the queue
		c := l.queue[i]
		if !l.latency.tooLate(now, c) {
			i++
			continue
		}
		l.unqueue(c)
		c.err = errNoTime
		c.wrote = wroteNothing
		late = append(late, c)
	}
	return late
}
