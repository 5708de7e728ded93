package broker

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/auth/loginqueue"
	"github.com/whippetmq/whippet/internal/base/loglimit"
)

const (
	// firstRefusal is the delay of the reply to a failed login. Each further failure from the same address doubles it.
	firstRefusal = 100 * time.Millisecond
	maxRefusal   = 2 * time.Second
	// refusalMemory is the time without failures after which an address's delay is reset.
	refusalMemory = time.Minute
	// refusalLines is how many failures are logged in a minute; a guesser must not wash everything else out of the log.
	refusalLines = 1000
	// loggedName is how many bytes of a refused user name are logged. No valid name is longer; over HTTP one may fill the body.
	loggedName = 255
)

// refusals slows down password guessing. A correct login never waits, so addresses can share a table slot without harm.
type refusals struct {
	lines   *loglimit.Limit
	seed    maphash.Seed
	started time.Time
	count   atomic.Uint64

	mu     sync.Mutex
	places [1024]struct {
		failures int
		last     time.Duration
	}
}

func newRefusals() *refusals {
	return &refusals{lines: loglimit.New(refusalLines, time.Minute), seed: maphash.MakeSeed(), started: time.Now()}
}

// delay counts a failure and returns the delay for its reply.
func (r *refusals) delay(from netip.Addr, now time.Duration) time.Duration {
	p := &r.places[maphash.Comparable(r.seed, loginqueue.NetworkOf(from))%uint64(len(r.places))]
	r.mu.Lock()
	defer r.mu.Unlock()
	if now-p.last > refusalMemory {
		p.failures = 0
	}
	p.last = now
	d := min(firstRefusal<<min(p.failures, 8), maxRefusal)
	p.failures++
	return d
}
