package broker

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/store"
)

// sendRetrier retries and times out the sends that wait in send queues. One goroutine serves all queues, and sleeps while nothing waits.
type sendRetrier struct {
	mu     sync.Mutex
	queues map[*sendQueue]struct{}
	wake   chan struct{} // capacity 1
}

// add is called with the send queue's mutex held.
func (p *sendRetrier) add(q *sendQueue) {
	p.mu.Lock()
	p.queues[q] = struct{}{}
	first := len(p.queues) == 1
	p.mu.Unlock()
	if first {
		task.Signal(p.wake)
	}
}

func (p *sendRetrier) run(b *Broker) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
		}
		p.mu.Lock()
		queues := p.queues
		p.queues = make(map[*sendQueue]struct{}, len(queues))
		p.mu.Unlock()
		again := false
		now, stranded := b.since(), b.Standing().Stranded()
		for q := range queues {
			if q.tick(now, stranded) {
				p.mu.Lock()
				p.queues[q] = struct{}{}
				p.mu.Unlock()
				again = true
			}
		}
		if again {
			timer.Reset(store.RetryInterval)
		}
	}
}
