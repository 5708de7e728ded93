// Package loginqueue limits the CPU time that clients can use before they have logged in. Password hashes and TLS handshakes wait in
// one queue, which leaves half of the CPU to the node's other work.
//
// Client addresses take turns, so a flood from one address delays another by one job per worker. The jobs of one address run in order,
// except under a standing backlog. Then the newest runs first, because the clients of the oldest have probably given up.
package loginqueue

import (
	"context"
	"errors"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"
)

// standingAge is the age of an address's oldest job from which its newest runs first.
const standingAge = time.Second

// Limits of a queue. A zero field takes the default.
type Limits struct {
	// Workers is the number of jobs that run at a time; default: half of GOMAXPROCS, which follows a container's CPU limit.
	Workers int
	// Waiting bounds the waiting jobs; default: 4,096. Beyond it, the address with the most loses its oldest.
	Waiting int
	// Wait is how long a job may wait for a worker; default: 5 s.
	Wait time.Duration
}

// ErrBusy means that a job got no worker, and has not run. The client may try again later.
var ErrBusy = errors.New("the node is busy with other logins")

// Queue runs jobs on the goroutines of their callers. It is safe for concurrent use, and needs no closing.
type Queue struct {
	limits     Limits
	budget     *budget
	processCPU func() time.Duration

	mu      sync.Mutex
	idle    int                    // workers; if there is one, nothing waits
	waiting int                    // jobs of the sources
	sources map[netip.Addr]*source // those with waiting jobs
	turns   []*source              // the same; the first is next
	// continued has the second jobs of handshakes, in order. They run before all others, so that the work of the first is not wasted.
	// The handshakes of Probers wait here for both jobs.
	continued []*job
}

// source has the waiting jobs of one address, from the oldest on.
type source struct {
	address netip.Addr
	jobs    []*job
}

type job struct {
	since   time.Time
	verdict chan error // receives one value when another goroutine takes the job out of the queue; nil passes a worker on
}

// New returns an empty queue.
func New(l Limits) *Queue {
	if l.Workers <= 0 {
		l.Workers = max(1, runtime.GOMAXPROCS(0)/2)
	}
	if l.Waiting <= 0 {
		l.Waiting = 4096
	}
	if l.Wait <= 0 {
		l.Wait = 5 * time.Second
	}
	return &Queue{limits: l, processCPU: processCPU, idle: l.Workers, sources: map[netip.Addr]*source{}}
}

// Limits returns the limits in effect.
func (q *Queue) Limits() Limits { return q.limits }

// Run calls work when it is the turn of the client's address. The zero address stands for the node itself. Run returns [ErrBusy] or the
// context's error if it has not called work.
func (q *Queue) Run(ctx context.Context, from netip.Addr, work func()) error {
	return q.run(ctx, ticket{from: NetworkOf(from)}, work)
}

// ticket says where a job waits, and what it is charged.
type ticket struct {
	from      netip.Addr
	continues bool          // the client has had its turn, or needs none: see Queue.continued
	extra     time.Duration // CPU time that follows outside of the queue
}

func (q *Queue) run(ctx context.Context, t ticket, work func()) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := q.acquire(ctx, t); err != nil {
		return err
	}
	started := time.Now()
	cost := t.extra
	defer func() { q.releaseAfter(q.budget.charge(cost, started, time.Now())) }()
	cost += q.measure(work)
	return nil
}

// releaseAfter keeps a worker idle for a time, without delaying the client whose job is done.
func (q *Queue) releaseAfter(pause time.Duration) {
	if pause <= 0 {
		q.release()
		return
	}
	time.AfterFunc(pause, q.release)
}

// NetworkOf identifies a client. One that has an IPv6 address has all others of its /64 network too.
func NetworkOf(client netip.Addr) netip.Addr {
	client = client.Unmap()
	network, _ := client.Prefix(min(64, client.BitLen())) // the length is valid
	return network.Addr()
}

func (q *Queue) acquire(ctx context.Context, t ticket) error {
	j := q.enqueue(t)
	if j == nil {
		return nil
	}
	limit := time.NewTimer(q.limits.Wait)
	defer limit.Stop()
	select {
	case err := <-j.verdict:
		return err
	case <-limit.C:
		return q.abandon(t, j, ErrBusy)
	case <-ctx.Done():
		return q.abandon(t, j, ctx.Err())
	}
}

// enqueue returns nil if it has taken an idle worker.
func (q *Queue) enqueue(t ticket) *job {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.idle > 0 {
		q.idle--
		return nil
	}
	j := &job{since: time.Now(), verdict: make(chan error, 1)}
	if t.continues {
		if len(q.continued) == q.limits.Waiting {
			q.takeContinued(0).verdict <- ErrBusy
		}
		q.continued = append(q.continued, j)
		return j
	}
	if q.waiting == q.limits.Waiting {
		longest := slices.MaxFunc(q.turns, func(a, b *source) int { return len(a.jobs) - len(b.jobs) })
		q.take(longest, 0).verdict <- ErrBusy
	}
	s := q.sources[t.from]
	if s == nil {
		s = &source{address: t.from}
		q.sources[t.from] = s
		q.turns = append(q.turns, s)
	}
	s.jobs = append(s.jobs, j)
	q.waiting++
	return j
}

// abandon ends a job's wait, and returns why. If the job has just got its verdict, that counts instead.
func (q *Queue) abandon(t ticket, j *job, why error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case err := <-j.verdict:
		return err
	default:
	}
	if t.continues {
		q.takeContinued(slices.Index(q.continued, j))
		return why
	}
	s := q.sources[t.from]
	q.take(s, slices.Index(s.jobs, j))
	return why
}

// release passes a worker on to the address whose turn it is.
func (q *Queue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.continued) > 0 {
		q.takeContinued(0).verdict <- nil
		return
	}
	if q.waiting == 0 {
		q.idle++
		return
	}
	s := q.turns[0]
	q.turns = append(q.turns[1:], s)
	next := 0
	if time.Since(s.jobs[0].since) >= standingAge {
		next = len(s.jobs) - 1
	}
	q.take(s, next).verdict <- nil
}

// take removes a waiting job. It requires q.mu.
func (q *Queue) take(s *source, i int) *job {
	j := s.jobs[i]
	s.jobs = slices.Delete(s.jobs, i, i+1)
	q.waiting--
	if len(s.jobs) == 0 {
		delete(q.sources, s.address)
		q.turns = slices.DeleteFunc(q.turns, func(other *source) bool { return other == s })
	}
	return j
}

// takeContinued removes a job from q.continued. It requires q.mu.
func (q *Queue) takeContinued(i int) *job {
	j := q.continued[i]
	q.continued = slices.Delete(q.continued, i, i+1)
	return j
}
