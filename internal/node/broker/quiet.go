package broker

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
)

// Clients that know no other way ask again and again for messages. On a connection that does nothing else the answer to a poll that
// finds nothing is delayed.
const (
	// quietAfter is how long it must have done nothing else.
	quietAfter = time.Second
	// quietFirst and quietMost are how long the first answer is delayed, and a later one at most: each twice as long as the last.
	quietFirst = 5 * time.Millisecond
	quietMost  = 250 * time.Millisecond
	// quietEnds is how many partitions it may ask for; with more nothing is delayed.
	quietEnds = 64
)

// quiet is what a connection has asked for while all that it got were empty polls.
type quiet struct {
	sends   atomic.Bool            // it has sent a message: nothing is delayed
	delayed atomic.Pointer[parked] // the newest answer that was delayed; it may have gone

	mu    sync.Mutex // detached polls use the rest too
	since time.Duration
	pause time.Duration // of the last answer
	ends  []store.End   // where the partitions ended
}

// delayIfQuiet takes the result of a poll's first attempt, and delays an empty answer on a connection that is quiet.
func (p *poll) delayIfQuiet(later bool, err error) (bool, error) {
	c := p.c
	if later || err != nil || !p.out.Empty() {
		c.quiet.reset()
		return later, err
	}
	cat := c.b.cfg.Metadata.Catalog()
	pause := c.quiet.next(c.b.since(), p.out.End, func(e store.End) bool { return e.Passed(cat) })
	if pause == 0 {
		return false, nil
	}
	w := newParked(p, pause, c.quiet.copyEnds(p.out.End))
	w.quiet = true
	c.quiet.delayed.Store(w)
	return w.park()
}

// endDelay answers the delayed poll, if any, because its client has sent another request.
func (s *quiet) endDelay() {
	if s.delayed.Load() == nil {
		return
	}
	if w := s.delayed.Swap(nil); w != nil && w.c.b.parking.takeOne(&w.waiter) {
		w.answer(nil)
	}
}

// copyEnds returns the ends for a delayed poll to watch. They include its own, even after a concurrent reset.
func (s *quiet) copyEnds(own store.End) []store.End {
	s.mu.Lock()
	defer s.mu.Unlock()
	ends := slices.Clone(s.ends)
	if !slices.ContainsFunc(ends, func(e store.End) bool { return e.Key == own.Key }) {
		ends = append(ends, own)
	}
	return ends
}

func (s *quiet) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ends = s.ends[:0]
}

// next takes an empty poll in and says for how long its answer is delayed.
func (s *quiet) next(now time.Duration, at store.End, passed func(store.End) bool) time.Duration {
	if s.sends.Load() {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.ends, func(e store.End) bool { return e.Key == at.Key })
	if i >= 0 {
		s.ends[i] = at
	}
	if len(s.ends) == quietEnds && i < 0 || slices.ContainsFunc(s.ends, passed) {
		s.ends, i = s.ends[:0], -1
	}
	if len(s.ends) == 0 {
		s.since, s.pause = now, 0
	}
	if i < 0 {
		s.ends = append(s.ends, at)
	}
	if now-s.since < quietAfter {
		return 0
	}
	s.pause = min(max(2*s.pause, quietFirst), quietMost)
	return s.pause
}
