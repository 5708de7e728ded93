package store

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/state/share"
)

// queueRegistry has the open queues of a node, and owns their goroutines.
type queueRegistry struct {
	tokens     atomic.Uint64
	rechecking atomic.Bool // a recheck of all queues is about to begin
	stopping   atomic.Bool // the node is shutting down
	usage      ownerUsage

	mu      sync.RWMutex // taken after Queue.mu; also orders the changes of Partition.queues
	open    map[*Queue]struct{}
	retired share.Counters // of closed queues
	closed  bool
	wg      sync.WaitGroup
}

// partitionQueues is what a partition knows of its queues.
type partitionQueues struct {
	open          atomic.Pointer[[]*Queue] // replaced, never modified
	progressBytes atomic.Int64
	reconciling   atomic.Bool
	steppingDown  atomic.Bool
}

func (p *partitionQueues) all() []*Queue {
	if open := p.open.Load(); open != nil {
		return *open
	}
	return nil
}

func (p *partitionQueues) find(id uint64) *Queue {
	for _, q := range p.all() {
		if q.lease.Queue == id {
			return q
		}
	}
	return nil
}

// add registers a queue and returns it, or the one that is open already: a lease must have only one dispatcher.
func (r *queueRegistry) add(q *Queue) *Queue {
	r.mu.Lock()
	defer r.mu.Unlock()
	if other := q.Part.queues.find(q.lease.Queue); other != nil {
		return other
	}
	if r.open == nil {
		r.open = map[*Queue]struct{}{}
	}
	r.open[q] = struct{}{}
	q.Part.queues.open.Store(new(append(slices.Clone(q.Part.queues.all()), q)))
	return q
}

// remove requires q.mu.
func (r *queueRegistry) remove(q *Queue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, q)
	r.retired.Add(q.dispatcher.Counters)
	q.Part.queues.open.Store(new(slices.DeleteFunc(slices.Clone(q.Part.queues.all()), func(other *Queue) bool { return other == q })))
}

func (r *queueRegistry) snapshot() ([]*Queue, share.Counters) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.open)), r.retired
}

// spawn runs f on a goroutine that close waits for. Unlike Store.spawn, it may be called on a group's goroutine.
func (r *queueRegistry) spawn(f func()) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !r.closed {
		r.wg.Go(f)
	}
	return !r.closed
}

// catalogChanged lets idle queues notice new settings and their deletion. It does not block.
func (r *queueRegistry) catalogChanged() {
	r.mu.RLock()
	used := len(r.open) > 0
	r.mu.RUnlock()
	if used && !r.rechecking.Swap(true) {
		r.spawn(r.recheckAll)
	}
}

func (r *queueRegistry) recheckAll() {
	r.rechecking.Store(false)
	open, _ := r.snapshot()
	for _, q := range open {
		q.recheck()
	}
}

// close requires that the store's context has ended, so that a recheck closes each queue.
func (r *queueRegistry) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.recheckAll()
	r.wg.Wait()
}

// Queues returns the queues of the partitions that this node leads, in no particular order.
func (s *Store) Queues() []*Queue {
	open, _ := s.queues.snapshot()
	return open
}

// QueueCounters returns the totals of all queues since the node's start.
func (s *Store) QueueCounters() share.Counters {
	open, total := s.queues.snapshot()
	for _, q := range open {
		q.mu.Lock()
		total.Add(q.dispatcher.Counters)
		q.mu.Unlock()
	}
	return total
}

// NewToken returns a token for locks, which differs from those of other nodes and earlier runs. It is not a secret.
func (s *Store) NewToken() uint64 {
	return nonzeroHash(s.cfg.Peers.Self(), s.cfg.Clock.Now(), s.queues.tokens.Add(1))
}

func nonzeroHash(values ...uint64) uint64 {
	b := make([]byte, 0, 64)
	for _, v := range values {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return max(1, xxh3.Hash(b))
}
