package loginqueue

import (
	"sync"
	"time"
)

const (
	// cpuShare is the fraction of the node's CPU that the jobs may use over time.
	cpuShare = 0.5
	// burst is for how long an idle queue saves up its share, so that occasional logins never wait for it.
	burst = time.Second
	// coresAge is how often the CPU limit is read. A container can be resized while it runs.
	coresAge = time.Second
)

// budget is a token bucket of CPU time. Workers alone cannot keep a share of less than one core. Under a CPU quota, a single busy worker
// uses up all of it, and the kernel then stops the whole process, including its heartbeats.
type budget struct {
	readCores func() float64

	mu      sync.Mutex
	cores   float64
	coresAt time.Time
	paidAt  time.Time // when the share will have covered all charges
}

// charge records the CPU time of a job, and returns how long its worker must stay idle. A nil budget is unlimited.
func (b *budget) charge(cost time.Duration, started, now time.Time) time.Duration {
	if b == nil {
		return 0
	}
	b.refreshCores(now)
	b.mu.Lock()
	defer b.mu.Unlock()
	full := started.Add(-burst)
	if b.paidAt.Before(full) {
		b.paidAt = full
	}
	b.paidAt = b.paidAt.Add(time.Duration(float64(cost) / (cpuShare * b.cores)))
	return b.paidAt.Sub(now)
}

func (b *budget) refreshCores(now time.Time) {
	b.mu.Lock()
	fresh := now.Sub(b.coresAt) < coresAge
	b.mu.Unlock()
	if fresh {
		return
	}
	cores := b.readCores()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cores = cores
	b.coresAt = now
}

// LimitCPU limits the jobs to half of the CPU that cores returns, which must be positive. Call it before the queue is used.
func (q *Queue) LimitCPU(cores func() float64) { q.budget = &budget{readCores: cores} }

// measure returns an upper bound of the CPU time that work takes. The elapsed time is too high while the process is throttled, and the
// process's CPU time while other cores are busy. The time of one thread would miss Argon2, which runs on a goroutine of its own.
func (q *Queue) measure(work func()) time.Duration {
	started := time.Now()
	used := q.processCPU()
	work()
	return min(time.Since(started), q.processCPU()-used)
}
