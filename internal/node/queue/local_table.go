package queue

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/share"
)

// queueTable has the open queues of a node.
type queueTable struct {
	mu          sync.RWMutex // taken after Local.mu; also orders the changes of byPartition
	open        map[*Local]struct{}
	byPartition sync.Map       // of a []*Local that is replaced, never modified; each commit reads it
	retired     share.Counters // of closed queues
}

func (p localPartition) openQueues() []*Local {
	entry, _ := p.s.registry.byPartition.Load(p.Partition)
	open, _ := entry.([]*Local)
	return open
}

func (p localPartition) findOpen(id uint64) *Local {
	for _, q := range p.openQueues() {
		if q.lease.Queue == id {
			return q
		}
	}
	return nil
}

// add registers a queue and returns it, or the one that is open already: a lease must have only one dispatcher.
func (r *queueTable) add(q *Local) *Local {
	r.mu.Lock()
	defer r.mu.Unlock()
	if other := q.part.findOpen(q.lease.Queue); other != nil {
		q.cancel()
		return other
	}
	if r.open == nil {
		r.open = map[*Local]struct{}{}
	}
	r.open[q] = struct{}{}
	r.byPartition.Store(q.part.Partition, append(slices.Clone(q.part.openQueues()), q))
	return q
}

// remove requires q.mu.
func (r *queueTable) remove(q *Local) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, q)
	r.retired.Add(q.dispatcher.Counters)
	if rest := slices.DeleteFunc(slices.Clone(q.part.openQueues()), func(other *Local) bool { return other == q }); len(rest) > 0 {
		r.byPartition.Store(q.part.Partition, rest)
	} else {
		r.byPartition.Delete(q.part.Partition)
	}
}

func (r *queueTable) snapshot() ([]*Local, share.Counters) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.open)), r.retired
}

// catalogChanged lets idle queues notice new settings and their deletion. It does not block.
func (s *Service) catalogChanged(*metadata.Catalog) {
	r := &s.registry
	r.mu.RLock()
	used := len(r.open) > 0
	r.mu.RUnlock()
	if used && !s.rechecking.Swap(true) {
		s.tasks.Go(s.recheckAll)
	}
}

func (s *Service) recheckPartition(part *store.Partition) {
	for _, q := range (localPartition{part, s}).openQueues() {
		q.recheck()
	}
}

func (s *Service) recheckAll() {
	s.rechecking.Store(false)
	for _, q := range s.Led() {
		q.recheck()
	}
}

// Led returns the queues of the partitions that this node leads, in no particular order.
func (s *Service) Led() []*Local {
	open, _ := s.registry.snapshot()
	return open
}

// Counters returns the totals of all queues since the node's start.
func (s *Service) Counters() share.Counters {
	open, total := s.registry.snapshot()
	for _, q := range open {
		q.mu.Lock()
		total.Add(q.dispatcher.Counters)
		q.mu.Unlock()
	}
	return total
}

// NewToken returns a token for locks, which differs from those of other nodes and earlier runs. It is not a secret.
func (s *Service) NewToken() uint64 {
	return nonzeroHash(s.cfg.Peers.Self(), s.cfg.Clock.Now(), s.tokens.Add(1))
}

func nonzeroHash(values ...uint64) uint64 {
	b := make([]byte, 0, 64)
	for _, v := range values {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return max(1, xxh3.Hash(b))
}
