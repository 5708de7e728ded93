package client

// The client refers to a producer only while Shutdown has something to do for it: a batch to send or give up, or a failure to report.
// So a program that creates a producer for each request leaks nothing.

// maxFailedProducers limits the idle producers that are kept for their failures. Shutdown reports only one.
const maxFailedProducers = 1024

func (p *Producer) isClosed() bool { return p.closed.Load() || p.c.ctx.Err() != nil }

// enter counts a new batch, and returns its epoch. It returns nil if the client was closed while the producer was idle.
func (p *Producer) enter() *epoch {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.live == 0 {
		p.c.mu.Lock()
		defer p.c.mu.Unlock()
		if p.c.closed {
			return nil
		}
		p.c.producers[p] = struct{}{}
	}
	p.live++
	p.epoch.n.Add(1)
	return p.epoch
}

// release counts batches out, and has the client forget the producer if that is idle.
func (p *Producer) release(batches int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.live -= batches; p.live > 0 {
		return
	}
	p.doneMu.Lock()
	failed := p.unheard.unknown != nil || p.unheard.unwritten != nil
	p.doneMu.Unlock()
	failed = failed || p.doubts.hasUnreported()
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	if !failed || len(p.c.producers) > maxFailedProducers {
		delete(p.c.producers, p)
	}
}
