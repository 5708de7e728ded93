package partition

import "github.com/whippetmq/whippet/internal/state/share"

// follow returns the progress of a queue after a copy from a mirror's source, whose log starts at sourceStart. q may be nil.
//
// A queue that no local worker has used becomes equal to the source's, and so follows its resets. Any other also finishes what the
// source's workers have finished, so that workers can move back and forth. What the source has merely deleted does not count as finished.
func (q *sharedQueue) follow(source share.Progress, sourceStart uint64, log share.Span) (_ share.Progress, copied bool) {
	source = source.Portable(log)
	if q == nil || q.copied || q.Equal(share.StartAt(log.From)) {
		return source, true
	}
	merged := q.Clone()
	merged.Merge(source, sourceStart)
	if !q.Equal(merged) { // a change voids the receipts, so no worker could release a lock
		merged = merged.Portable(log)
	}
	merged.Bound()
	return merged, false
}

// PreviewShareCopy reports whether a [CopyShare] would change a queue, and whether local workers have used that. It may be called from
// any goroutine.
func (p *Replica) PreviewShareCopy(w *ShareWrite) (changes, local bool) {
	log := share.Span{From: p.keep.Load(), To: p.Ends().Stable} // the source's progress may be past the last marker
	t := p.shares.Load()
	if t == nil {
		return true, false
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	q := t.queues[w.Queue]
	next, copied := q.follow(w.Progress, w.Offset, log)
	return q == nil || !q.Equal(next), !copied
}

// importShare applies a RestoreShare or a CopyShare. A change ends the lease.
func (p *Replica) importShare(queues map[uint64]*sharedQueue, w *ShareWrite, index uint64) {
	log, next := share.Span{From: p.state.keep, To: p.state.next}, &sharedQueue{epoch: index, touched: p.state.stamp}
	switch q := queues[w.Queue]; {
	case w.Op == RestoreShare:
		next.Progress, queues[w.Queue] = w.Progress.Portable(log), next
	case p.mirroring(): // afterwards the source's offsets may belong to other messages
		if next.Progress, next.copied = q.follow(w.Progress, w.Offset, log); q == nil || !q.Equal(next.Progress) {
			queues[w.Queue] = next
		}
	}
}
