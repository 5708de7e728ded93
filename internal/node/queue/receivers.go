package queue

import (
	"container/list"
	"slices"
	"sync"
	"time"
)

// locateInterval is how often a node looks up the primaries of a queue that has receivers.
const locateInterval = 100 * time.Millisecond

// queueSource is a node with the partitions of a queue that it leads. It is replaced when those change.
type queueSource struct {
	node       uint64
	partitions []uint32

	// Guarded by receivers.mu.
	watched bool // it had no messages, and has not reported any since
	failed  bool // none of its partitions answered the last request
}

// receivers coordinates the receive requests of a node for one queue. They share one watch per source, and a watch wakes one of them,
// so idle workers cause no calls between nodes. It has no I/O.
//
// Invariant: while some wait and a source is not watched, another one is awake. It acquires from that source, or wakes the next.
type receivers struct {
	mu sync.Mutex
	primaries
	located time.Time
	turns   uint32
	waiting list.List // of chan struct{} with capacity 1, oldest first
	ticking bool
}

// beginRound returns the primaries, and a number that rotates them. fresh is false if they must be located again.
func (g *receivers) beginRound() (p primaries, turn uint32, fresh bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.turns++
	return g.primaries, g.turns, time.Since(g.located) < locateInterval
}

// setPrimaries takes newly located primaries. Sources that are unchanged keep their watch.
func (g *receivers) setPrimaries(p primaries) primaries {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, s := range p.sources {
		same := func(old *queueSource) bool { return old.node == s.node && slices.Equal(old.partitions, s.partitions) }
		if at := slices.IndexFunc(g.sources, same); at >= 0 {
			p.sources[i] = g.sources[at]
		}
	}
	g.primaries, g.located = p, time.Now()
	return p
}

func (g *receivers) lastPrimaries() primaries {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.primaries
}

func (g *receivers) isWatched(s *queueSource) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return s.watched
}

// beginWatch records that a source had no messages. If it returns true, the caller must have endWatch called.
func (g *receivers) beginWatch(s *queueSource, failed bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	begun := !s.watched
	s.watched, s.failed = true, failed
	return begun
}

func (g *receivers) endWatch(s *queueSource) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.watched = false
	g.wake(1)
}

// anyAnswered reports whether the lack of messages is known of at least one partition.
func (g *receivers) anyAnswered() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.sources, func(s *queueSource) bool { return !s.failed })
}

// await waits for the caller's turn to try again. It returns false if stop or canceled is closed first.
func (g *receivers) await(stop, canceled <-chan struct{}) bool {
	select {
	case <-stop:
		return false
	case <-canceled:
		return false
	default:
	}
	woken := make(chan struct{}, 1)
	place := g.enqueue(woken)
	if place == nil {
		return true
	}
	select {
	case <-woken:
		return true
	case <-stop:
	case <-canceled:
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting.Remove(place)
	return false
}

// enqueue returns nil if a source may have messages.
func (g *receivers) enqueue(woken chan struct{}) *list.Element {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.anyUnwatched() {
		return nil
	}
	if !g.ticking {
		g.ticking = true
		time.AfterFunc(locateInterval, g.tick)
	}
	return g.waiting.PushBack(woken)
}

// tick has one receiver look for new partitions and primaries. A node that has hung never ends its watch.
func (g *receivers) tick() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ticking = g.waiting.Len() > 0; g.ticking {
		g.located = time.Time{}
		g.wake(1)
		time.AfterFunc(locateInterval, g.tick)
	}
}

// leave ends the turn of a receive request. It wakes two others, so that a burst reaches n workers in log n round trips. So does
// a failure that they will share.
func (g *receivers) leave(failed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if failed || g.anyUnwatched() {
		g.wake(2)
	}
}

// anyUnwatched requires g.mu.
func (g *receivers) anyUnwatched() bool {
	return slices.ContainsFunc(g.sources, func(s *queueSource) bool { return !s.watched })
}

// wake requires g.mu. It does not block, because each channel is used once.
func (g *receivers) wake(n int) {
	for range min(n, g.waiting.Len()) {
		g.waiting.Remove(g.waiting.Front()).(chan struct{}) <- struct{}{}
	}
}
