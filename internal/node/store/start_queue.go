package store

// maxStarting limits the concurrent starts of a queue. Files open faster than shards adopt groups, and requests would queue behind them.
const maxStarting = 256

// startQueue holds partitions that wait to be started, without a goroutine each: a restart can queue tens of thousands.
// It is guarded by Store.mu.
type startQueue struct {
	waiting  []*Partition
	starters int // goroutines that drain the queue
}

// enqueueStart requires s.mu.
func (s *Store) enqueueStart(q *startQueue, part *Partition) {
	q.waiting = append(q.waiting, part)
	if q.starters == maxStarting {
		return
	}
	q.starters++
	s.spawn(func() {
		for start := s.dequeueStart(q); start != nil; start = s.dequeueStart(q) {
			start()
		}
	})
}

// dequeueStart claims the next start. After nil the calling goroutine must exit.
func (s *Store) dequeueStart(q *startQueue) (start func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, part := range q.waiting {
		if start, part.start = part.start, nil; start != nil {
			q.waiting = q.waiting[i+1:]
			return start
		}
	}
	q.waiting = nil
	q.starters--
	return nil
}

// PrioritizeStart moves the partition's start ahead of those that no request waits for.
func (p *Partition) PrioritizeStart() {
	p.urgentOnce.Do(func() {
		close(p.urgent) // for a start that is already waiting for a worker
		p.store.mu.Lock()
		defer p.store.mu.Unlock()
		if p.start != nil {
			p.store.enqueueStart(&p.store.urgent, p)
		}
	})
}

// runOnWorker runs f, which must not wait for another worker or for an election. Once urgent is closed it uses the urgent workers.
func (s *Store) runOnWorker(urgent <-chan struct{}, f func() error) error {
	workers := s.workers
	for {
		select {
		case workers <- struct{}{}:
			defer func() { <-workers }()
			return f()
		case <-urgent:
			workers, urgent = s.urgentWorkers, nil
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
}
