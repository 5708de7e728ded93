package loginqueue

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// maxProbers bounds the remembered addresses. The least recent one is forgotten.
	maxProbers = 32
	// Probers may pass the queue once per passInterval, and passBurst times at once. Anybody can send a probe, so that is all that
	// they can take from the other clients.
	passInterval = 50 * time.Millisecond
	passBurst    = 10
)

// Probers remembers the addresses that have sent health probes. A handshake does not tell what request will follow, so their next
// ones pass the queue. The zero value is empty, and safe for concurrent use.
type Probers struct {
	mu        sync.Mutex
	addresses []netip.Addr  // the most recent last
	passes    *rate.Limiter // set with the first address
}

// Add records a probe.
func (p *Probers) Add(from netip.Addr) {
	from = from.Unmap()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.passes == nil {
		p.passes = rate.NewLimiter(rate.Every(passInterval), passBurst)
	}
	p.addresses = slices.DeleteFunc(p.addresses, func(a netip.Addr) bool { return a == from })
	if len(p.addresses) == maxProbers {
		p.addresses = slices.Delete(p.addresses, 0, 1)
	}
	p.addresses = append(p.addresses, from)
}

// takePass reports whether a handshake may pass the queue. It is false for a nil p.
func (p *Probers) takePass(from netip.Addr) bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.addresses, from.Unmap()) && p.passes.Allow()
}
