package vfs

import "sync/atomic"

const (
	// opBuckets counters fill one cache line. Concurrent users take different ones of opLanes such lines.
	opBuckets = 16
	opLanes   = 16
)

// OpCounter tells for how many samples its oldest operation has been running. An operation costs two atomic additions, and neither a lock
// nor a reading of the clock. Since ages are counted in samples, a pause of the whole process adds nothing to them.
type OpCounter struct {
	running [opLanes][opBuckets]atomic.Int32
	current atomic.Uint32  // the bucket of new operations
	ages    [opBuckets]int // owned by the caller of Sample
}

// RunningOp is an operation that has begun.
type RunningOp struct{ count *atomic.Int32 }

// Begin counts an operation until its End. lane is any number that tends to differ between concurrent callers.
func (c *OpCounter) Begin(lane uint32) RunningOp {
	count := &c.running[lane%opLanes][c.current.Load()]
	count.Add(1)
	return RunningOp{count}
}

// End must be called once.
func (o RunningOp) End() { o.count.Add(-1) }

// Sample returns how many consecutive calls, this one included, have found the oldest operation running. One goroutine calls it.
func (c *OpCounter) Sample() (oldest int) {
	for bucket := range uint32(opBuckets) {
		var running int32
		for lane := range c.running {
			running += c.running[lane][bucket].Load()
		}
		if running == 0 {
			c.ages[bucket] = 0
			c.current.Store(bucket) // if none is free, an older bucket than the current one decides the result
		} else {
			c.ages[bucket]++
			oldest = max(oldest, c.ages[bucket])
		}
	}
	return oldest
}
