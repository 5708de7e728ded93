package broker

// maxStarting is how many partitions of a queue are being started: on a node of its own, until their first entry is written. Files are
// opened faster than shards take groups in, and every request would wait behind all of those.
const maxStarting = 256

// startQueue has partitions that wait for their start, without a goroutine each: after a restart they are tens of thousands. It is
// guarded by Partitions.mu.
type startQueue struct {
	waiting  []*Partition
	starters int // goroutines that take from it
}

// enqueue has a partition started. The mutex is held.
func (p *Partitions) enqueue(q *startQueue, part *Partition) {
	q.waiting = append(q.waiting, part)
	if q.starters == maxStarting {
		return
	}
	q.starters++
	p.spawn(func() {
		for start := p.dequeue(q); start != nil; start = p.dequeue(q) {
			start()
		}
	})
}

// dequeue takes the next start that nobody has taken; with nil the caller is no starter any more.
func (p *Partitions) dequeue(q *startQueue) (start func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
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

// hurry says that somebody waits for the partition.
func (part *Partition) hurry() {
	part.ask.Do(func() {
		close(part.asked) // for a start that is taken, and waits for a worker
		p := part.owner
		p.mu.Lock()
		defer p.mu.Unlock()
		if part.start != nil {
			p.enqueue(&p.asked, part)
		}
	})
}
