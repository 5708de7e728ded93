package dial

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// lookupTimeout allows for several search domains, each of which waits for the silent server.
	lookupTimeout = time.Minute
	// staleAfter is how long a lookup is awaited before the previous answer is used (RFC 8767).
	staleAfter = 500 * time.Millisecond
	// maxAnswerAge exceeds the interval of all periodic connections.
	maxAnswerAge = time.Hour
	maxHosts     = 1024
)

var system = resolver{query: func(ctx context.Context, host string) ([]net.IPAddr, error) {
	return net.DefaultResolver.LookupIPAddr(ctx, host)
}}

// Lookup returns at least one address of a host, or an error. The caller must not change the result. While the name servers respond
// promptly, nothing is served from a cache.
func Lookup(ctx context.Context, host string) ([]net.IPAddr, error) { return system.lookup(ctx, host) }

// resolver runs one query per host at a time, on a goroutine that ends within lookupTimeout.
type resolver struct {
	query func(context.Context, string) ([]net.IPAddr, error)

	mu      sync.Mutex
	running map[string]*answer
	latest  map[string]*answer // successful ones
}

// answer is immutable once done is closed.
type answer struct {
	done chan struct{}
	ips  []net.IPAddr
	err  error
	at   time.Time
}

func (r *resolver) lookup(ctx context.Context, host string) ([]net.IPAddr, error) {
	next, previous := r.start(ctx, host)
	var slow <-chan time.Time
	if previous != nil && time.Since(previous.at) < maxAnswerAge {
		slow = time.After(staleAfter)
	}
	select {
	case <-next.done:
		return next.ips, next.err
	case <-slow:
		return previous.ips, nil
	case <-ctx.Done():
		err := ctx.Err()
		return nil, &net.DNSError{Name: host, Err: err.Error(), UnwrapErr: err, IsTimeout: errors.Is(err, context.DeadlineExceeded)}
	}
}

func (r *resolver) start(ctx context.Context, host string) (next, previous *answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running, r.latest = map[string]*answer{}, map[string]*answer{}
	}
	if next = r.running[host]; next == nil {
		next = &answer{done: make(chan struct{})}
		r.running[host] = next
		go r.complete(context.WithoutCancel(ctx), host, next)
	}
	return next, r.latest[host]
}

func (r *resolver) complete(ctx context.Context, host string, a *answer) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	defer close(a.done)
	if a.ips, a.err = r.query(ctx, host); a.err == nil && len(a.ips) == 0 {
		a.err = &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	a.at = time.Now()

	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.running, host)
	delete(r.latest, host) // after a failure, callers get its cause
	if len(r.latest) == maxHosts {
		clear(r.latest)
	}
	if a.err == nil {
		r.latest[host] = a
	}
}
