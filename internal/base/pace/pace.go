// Package pace limits the byte rate of transfers, and spaces retries.
package pace

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// Pacer is a token bucket of bytes. Unlike rate.Limiter, it accepts a charge above its burst, as one large batch may be. Its methods may be
// called from any goroutine.
type Pacer struct {
	burst time.Duration
	total atomic.Int64

	mu     sync.Mutex
	rate   int64
	paidAt time.Time // when the bytes reserved so far are paid for
}

// Burst suits a transfer in small chunks. It makes up for timers that fire late.
const Burst = 100 * time.Millisecond

// New returns a pacer for a rate in bytes per second; 0 = unlimited. While idle, it saves up the bytes of at most burst.
func New(rate int64, burst time.Duration) *Pacer { return &Pacer{rate: rate, burst: burst} }

// SetRate also applies to the bytes that are not paid for yet.
func (p *Pacer) SetRate(rate int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if debt := time.Until(p.paidAt); debt > 0 && rate > 0 && rate != p.rate {
		p.paidAt = time.Now().Add(time.Duration(float64(debt) * float64(p.rate) / float64(rate)))
	}
	p.rate = max(0, rate)
}

// Reserve charges n bytes, and returns the time until they are paid for.
func (p *Pacer) Reserve(n int64) time.Duration {
	p.total.Add(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate <= 0 {
		return 0
	}
	now := time.Now()
	if full := now.Add(-p.burst); p.paidAt.Before(full) {
		p.paidAt = full
	}
	p.paidAt = p.paidAt.Add(time.Duration(n) * time.Second / time.Duration(p.rate))
	return max(0, p.paidAt.Sub(now))
}

// Wait returns when n more bytes may pass, or ctx has ended.
func (p *Pacer) Wait(ctx context.Context, n int64) error {
	if delay := p.Reserve(n); delay > 0 {
		clock.Sleep(ctx, delay)
	}
	return ctx.Err()
}

// Total returns the sum of all reservations.
func (p *Pacer) Total() int64 { return p.total.Load() }
