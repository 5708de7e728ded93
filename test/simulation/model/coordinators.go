package model

import "slices"

// StopCoordinator records damage to all copies of a coordinator that the nodes can detect. It may then fail, but loses nothing unless a
// further fault hides that damage.
func (h *History) StopCoordinator() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mayFail[Coordinators], h.coordinatorStopped = true, true
}

// AcceptCoordinatorLoss records that an operator is about to restart a coordinator with what is left of it.
func (h *History) AcceptCoordinatorLoss() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.excuseCoordinators()
}

func (h *History) excuseCoordinators() {
	h.excuses = append(h.excuses, excuse{partition: Coordinators, span: Span{h.now(), forever}, cause: TornTransaction})
}

// mayBeRevived reports whether a lost decision may have committed a transaction by a time. That takes a commit request of its own
// producer, for it or for a later one that the coordinator confuses with it.
func (h *History) mayBeRevived(t *Transaction, by Time) bool {
	return h.mayBeTorn(t, by) && slices.ContainsFunc(h.begun[t.number:], func(later *Transaction) bool {
		return later.ID == t.ID && later.initialized == t.initialized && later.committing <= by
	})
}

// silentlyAborted reports whether a read has skipped a message of a transaction that a reader had seen as committed, although it has got
// neighbours from before any damage. The log has then lost at most the marker, and a node must report that.
func (c *checker) silentlyAborted(e *entry, r Read) bool {
	at := slices.IndexFunc(r.Records, func(m Record) bool { return m.Offset > e.at })
	if e.Transaction == nil || e.seen > r.Span.From || len(c.lostMarkers) > 0 || at < 1 || c.mayBeTorn(e.Transaction, forever) {
		return false
	}
	for _, m := range r.Records[at-1 : at+1] {
		if m.Send < 0 || m.Send >= len(c.sends) {
			return false
		}
		s := c.sends[m.Send]
		if s.outcome != Acknowledged || s.offset != m.Offset || c.excused(e.Partition, forever, s.span.union(Span{e.span.From, e.seen})) {
			return false
		}
	}
	return !slices.ContainsFunc(c.excuses, func(x excuse) bool { return x.deliberate && x.covers(e.Partition) && x.span.From <= r.Span.To })
}
