// Package clock is the node's source of time. Everything that stamps messages, expires state or measures leases takes a
// Clock, so that tests and the simulation drive time by hand.
package clock

import (
	"sync/atomic"
	"time"
)

// Clock tells node time and monotonic time. Implementations are safe for concurrent use.
type Clock interface {
	// Now is the node time in microseconds since 1970, for timestamps. It follows the wall clock: gradually if they differ by less than
	// StepLimit, and otherwise with a step in either direction. It must not be used to measure a duration or to decide on a deletion.
	Now() uint64
	// Mono is the time since the clock was created. It never goes backwards and cannot be set. On Linux it includes the time that the
	// machine was suspended.
	Mono() time.Duration
	// Cutoff returns the newest timestamp that has reached an age, for expiry; both are in µs. A step of the wall clock never advances it.
	// It is 0 while the clock is not trusted.
	Cutoff(age uint64) uint64
	// Status describes the clock. It is slower than Now.
	Status() Status
}

// Status describes a Clock.
type Status struct {
	// Wall is the machine's wall clock in microseconds since 1970.
	Wall uint64
	// Trusted is false while the clock is outvoted, or has not yet been compared with those of the peers.
	Trusted bool
	// Outvoted means that the wall clock differs from those of most peers by more than Tolerance.
	Outvoted bool
	// Skew is how far the wall clock is ahead of the median of the peers.
	Skew time.Duration
	// ExpiryDelay is how far Cutoff lags behind node time since that has stepped forward.
	ExpiryDelay time.Duration
}

const (
	// StepLimit is the difference from the wall clock at which node time steps.
	StepLimit = time.Second
	// Tolerance is how far the clocks of two nodes may differ. A timestamp that is further in the future comes from a wrong clock.
	Tolerance = time.Minute
)

// Horizon returns the newest timestamp that a correct clock can have issued at the time now, in µs.
func Horizon(now uint64) uint64 { return now + uint64(Tolerance/time.Microsecond) }

// Manual is a clock that moves only when it is told to. The zero value stands at 0; it is safe for concurrent use.
type Manual struct {
	now  atomic.Uint64
	mono atomic.Int64
}

// NewManual returns a clock that stands at the given node time in microseconds since 1970.
func NewManual(now uint64) *Manual {
	m := &Manual{}
	m.now.Store(now)
	return m
}

// Now implements Clock.
func (m *Manual) Now() uint64 { return m.now.Load() }

// Mono implements Clock.
func (m *Manual) Mono() time.Duration { return time.Duration(m.mono.Load()) }

// Cutoff implements Clock.
func (m *Manual) Cutoff(age uint64) uint64 {
	now := m.Now()
	return now - min(now, age)
}

// Status implements Clock.
func (m *Manual) Status() Status { return Status{Wall: m.Now(), Trusted: true} }

// Advance moves node time and monotonic time forward by d; a negative d is ignored.
func (m *Manual) Advance(d time.Duration) {
	if d <= 0 {
		return
	}
	// The sum of monotonic nanoseconds keeps fractions of a microsecond from being lost over many calls.
	after := m.mono.Add(int64(d))
	before := after - int64(d)
	m.now.Add(uint64(after/1000 - before/1000))
}

// Jump moves only node time, forward or back, as an administrator's change of the wall clock would.
func (m *Manual) Jump(d time.Duration) {
	m.now.Add(uint64(d.Microseconds()))
}
