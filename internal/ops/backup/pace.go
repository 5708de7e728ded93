package backup

import (
	"context"
	"sync"
	"time"
)

// pace bounds how many bytes are copied per second; 0 = no bound.
type pace struct {
	rate uint64
	mu   sync.Mutex
	next time.Time
}

// wait holds the caller back after it has copied n bytes.
func (p *pace) wait(ctx context.Context, n int) error {
	if p.rate == 0 {
		return ctx.Err()
	}
	p.mu.Lock()
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	p.next = p.next.Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
	t := time.NewTimer(p.next.Sub(now))
	p.mu.Unlock()
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
