package partition

import (
	"sync"

	"github.com/whippetmq/whippet/wire"
)

// offsetGuard counts the offset writes in flight, so that a write can require that nobody else has moved the offset. It is not replicated.
type offsetGuard struct {
	mu       sync.Mutex
	inFlight map[offsetKey]int
}

// Committed is a consumer's offset at some moment.
type Committed struct {
	offset uint64
	exists bool
}

// Committed returns a consumer's offset for BeginOffsetWrite, from any goroutine.
func (p *Replica) Committed(kind wire.ConsumerKind, key uint32) Committed {
	offset, exists := p.Offset(kind, key)
	return Committed{offset, exists}
}

// BeginOffsetWrite registers a write before it is submitted. With an expectation, it refuses if the offset differs from that or another
// write of it is in flight.
func (p *Replica) BeginOffsetWrite(kind wire.ConsumerKind, key uint32, expected *Committed) bool {
	g, target := &p.guard, offsetKey{kind, key}
	g.mu.Lock()
	defer g.mu.Unlock()
	if expected != nil && (g.inFlight[target] > 0 || p.Committed(kind, key) != *expected) {
		return false
	}
	if g.inFlight == nil {
		g.inFlight = map[offsetKey]int{}
	}
	g.inFlight[target]++
	return true
}

// EndOffsetWrite is called once a write that has begun is applied or has failed.
func (p *Replica) EndOffsetWrite(kind wire.ConsumerKind, key uint32) {
	g, target := &p.guard, offsetKey{kind, key}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inFlight[target]--; g.inFlight[target] == 0 {
		delete(g.inFlight, target)
	}
}
