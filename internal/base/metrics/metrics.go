// Package metrics provides counters for hot paths. An update is a few atomic additions without an allocation. Names and other presentation
// details belong to the code that exports the counters.
package metrics

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// stripes is into how many parts a count is divided: processors that count at the same time should not share a cache line. It is
// a power of two.
const stripes = 8

// cacheLines is more than processors fetch together.
const cacheLines = 128

// Counter is a number that only grows. Its methods may be called from any goroutine.
type Counter [stripes]struct {
	n atomic.Uint64
	_ [cacheLines - 8]byte
}

// Add adds n. by identifies the caller, such as a connection, and should be the same in all of its calls.
func (c *Counter) Add(by uint32, n uint64) { c[by%stripes].n.Add(n) }

// Sum is what was counted so far.
func (c *Counter) Sum() (n uint64) {
	for i := range c {
		n += c[i].n.Load()
	}
	return n
}

// Buckets is how many bounded buckets a histogram has. Their bounds are powers of two, from shortest to 17 s.
const Buckets = 20

// shortest is the bound of the first bucket, in microseconds, as a power of two.
const shortest = 5

// Bound of a bucket.
func Bound(bucket int) time.Duration { return time.Microsecond << (shortest + bucket) }

// Histogram counts durations by their length. Its methods may be called from any goroutine.
type Histogram [stripes]struct {
	sum    atomic.Int64
	counts [Buckets + 1]atomic.Uint64 // the last one has no bound
	_      [cacheLines - (Buckets+2)*8%cacheLines]byte
}

// Observe counts a duration; by is as in Counter.Add.
func (h *Histogram) Observe(by uint32, d time.Duration) {
	d = max(d, 0)
	s := &h[by%stripes]
	s.sum.Add(int64(d))
	// Up to the bound, which belongs to its bucket: hence one nanosecond less.
	s.counts[min(max(bits.Len64(uint64(max(d-1, 0)/time.Microsecond))-shortest, 0), Buckets)].Add(1)
}

// Durations is what a histogram has counted.
type Durations struct {
	Sum     time.Duration
	Count   uint64
	Buckets [Buckets]uint64 // durations up to the Bound of each
}

// Read returns the counts so far.
func (h *Histogram) Read() (d Durations) {
	for bucket := range Buckets + 1 {
		for i := range h {
			d.Count += h[i].counts[bucket].Load()
		}
		if bucket < Buckets {
			d.Buckets[bucket] = d.Count
		}
	}
	for i := range h {
		d.Sum += time.Duration(h[i].sum.Load())
	}
	return d
}
